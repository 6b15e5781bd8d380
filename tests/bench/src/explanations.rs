//! Reads and checks `explanations.toml`: the reasons why figures exceed their bounds, each with a limit.

use crate::figures;
use serde::Deserialize;

/// The minimum length of a reason, in characters.
const REASON_LEAST: usize = 40;

/// The explanation of one figure.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Explanation {
    pub figure: String,
    /// The highest value that the explanation accepts.
    pub up_to: f64,
    pub why: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    explanation: Vec<Explanation>,
}

/// The explanations of this project.
///
/// # Errors
/// The file is not valid.
pub(crate) fn of_the_project() -> anyhow::Result<Vec<Explanation>> {
    read(include_str!("../explanations.toml"))
}

fn read(text: &str) -> anyhow::Result<Vec<Explanation>> {
    let File { explanation: all } =
        toml::from_str(text).map_err(|error| anyhow::anyhow!("explanations.toml: {error}"))?;
    for (at, Explanation { figure, up_to, why }) in all.iter().enumerate() {
        let wrong = |what: String| anyhow::anyhow!("explanations.toml: `{figure}` {what}");
        let known = figures::find(figure).ok_or_else(|| wrong("is not a figure".to_owned()))?;
        let bound =
            known.bound.ok_or_else(|| wrong("has no bound, so it needs no explanation".to_owned()))?;
        if !(up_to.is_finite() && *up_to > bound.at_most) {
            return Err(wrong(format!("has the bound {}. `up_to` must be a higher number", bound.at_most)));
        }
        if why.trim().chars().count() < REASON_LEAST {
            return Err(wrong("needs a longer reason".to_owned()));
        }
        if all[..at].iter().any(|earlier| earlier.figure == *figure) {
            return Err(wrong("has two explanations".to_owned()));
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHY: &str = "the reason is a sentence that somebody else can understand";

    fn entry(figure: &str, up_to: &str, why: &str) -> String {
        format!("[[explanation]]\nfigure = \"{figure}\"\nup_to = {up_to}\nwhy = \"{why}\"\n")
    }

    #[test]
    fn the_projects_explanations_are_valid() {
        of_the_project().unwrap();
    }

    #[test]
    fn an_explanation_has_one_figure_and_a_limit() {
        let good = entry("rest.own-memory", "25.0", WHY);
        assert_eq!(read(&good).unwrap().len(), 1);
        for (bad, says) in [
            (entry("rest.moral", "25.0", WHY), "is not a figure"),
            (entry("commit.fdatasync", "25.0", WHY), "needs no explanation"),
            (entry("rest.own-memory", "20.0", WHY), "must be a higher"),
            (entry("rest.own-memory", "inf", WHY), "must be a higher"),
            (entry("rest.own-memory", "nan", WHY), "must be a higher"),
            (entry("rest.own-memory", "25.0", "noise"), "a longer reason"),
            (good.clone() + &good, "two explanations"),
            (good + "until = 2030\n", "unknown field"),
        ] {
            let error = read(&bad).unwrap_err().to_string();
            assert!(error.contains(says), "{error}");
        }
    }
}
