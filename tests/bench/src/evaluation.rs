//! Compares the measurements with their bounds and explanations.

use crate::explanations::Explanation;
use crate::figures::{FIGURES, Figure};
use crate::measurements::{Measurements, Value};
use crate::results::{Row, Verdict};
use anyhow::Context;
use std::collections::BTreeMap;

/// Bounds from the command line, by figure. They replace those of the catalogue.
pub(crate) type GivenBounds = BTreeMap<String, f64>;

/// The result of every figure of these groups. In a quick run, only those with a bound from the command line are evaluated.
///
/// # Errors
/// A figure was not measured, or its value is not a valid number. Then there is no result at all.
pub(crate) fn rows(
    groups: &[&str],
    measurements: &Measurements,
    explanations: &[Explanation],
    quick: bool,
    given_bounds: &GivenBounds,
) -> anyhow::Result<Vec<Row>> {
    let row = |figure: &Figure| {
        let measured =
            measurements.get(figure.id).with_context(|| format!("`{}` was not measured", figure.id))?;
        let Value { value, how } = measured.clone();
        anyhow::ensure!(value.is_finite() && value >= 0.0, "`{}` has the invalid value {value}", figure.id);
        Ok(evaluate(figure, value, how, explanations, quick, given_bounds))
    };
    FIGURES.iter().filter(|figure| groups.contains(&figure.group())).map(row).collect()
}

fn evaluate(
    figure: &Figure,
    value: f64,
    how: String,
    explanations: &[Explanation],
    quick: bool,
    given_bounds: &GivenBounds,
) -> Row {
    let tight = given_bounds.get(figure.id).copied();
    let at_most = tight.or(figure.bound.map(|bound| bound.at_most));
    // Explanations are for the catalogue's bound, and not for one from the command line.
    let explanation = explanations.iter().find(|it| it.figure == figure.id).filter(|_| tight.is_none());
    let verdict = match at_most {
        None => Verdict::Published,
        Some(_) if quick && tight.is_none() => Verdict::NotJudged,
        Some(at_most) if value <= at_most => Verdict::Within,
        Some(_) if explanation.is_some_and(|it| value <= it.up_to) => Verdict::Explained,
        Some(_) => Verdict::Missed,
    };
    Row {
        id: figure.id.to_owned(),
        what: figure.what.to_owned(),
        unit: figure.unit.name().to_owned(),
        value,
        how,
        at_most,
        bound_why: figure.bound.map(|bound| bound.why.to_owned()),
        explained_up_to: explanation.map(|it| it.up_to),
        explanation: explanation.map(|it| it.why.trim().to_owned()),
        verdict,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::groups;

    /// Measurements within all bounds, except for one figure.
    fn measurements(id: &str, value: f64) -> Measurements {
        let mut measurements = Measurements::default();
        for figure in FIGURES {
            measurements.put(figure.id, if figure.id == id { value } else { 0.1 }, "made up");
        }
        measurements
    }

    fn explained(up_to: f64) -> Vec<Explanation> {
        vec![Explanation { figure: "rest.own-memory".into(), up_to, why: "sled".into() }]
    }

    fn verdict(rows: &[Row]) -> Verdict {
        rows.iter().find(|row| row.id == "rest.own-memory").unwrap().verdict
    }

    fn result_of(value: f64, explanations: &[Explanation]) -> (Verdict, bool) {
        let rows = rows(
            &groups(),
            &measurements("rest.own-memory", value),
            explanations,
            false,
            &GivenBounds::new(),
        )
        .unwrap();
        (verdict(&rows), rows.iter().all(|row| row.verdict != Verdict::Missed))
    }

    #[test]
    fn a_figure_above_its_bound_needs_an_explanation() {
        assert_eq!(result_of(20.0, &[]), (Verdict::Within, true));
        assert_eq!(result_of(20.1, &[]), (Verdict::Missed, false));
        assert_eq!(result_of(20.1, &explained(25.0)), (Verdict::Explained, true));
        assert_eq!(result_of(25.0, &explained(25.0)), (Verdict::Explained, true));
        assert_eq!(
            result_of(25.1, &explained(25.0)),
            (Verdict::Missed, false),
            "it is above the explanation's limit"
        );
        assert_eq!(result_of(19.0, &explained(25.0)), (Verdict::Within, true));
        let others = vec![Explanation { figure: "rest.cpu".into(), up_to: 99.0, why: "sled".into() }];
        assert_eq!(
            result_of(20.1, &others),
            (Verdict::Missed, false),
            "the explanation is for another figure"
        );
    }

    #[test]
    fn a_quick_run_evaluates_only_given_bounds() {
        let measurements = measurements("rest.own-memory", 90.0);
        let rows = |given_bounds: &GivenBounds| {
            rows(&groups(), &measurements, &explained(95.0), true, given_bounds).unwrap()
        };
        assert_eq!(verdict(&rows(&GivenBounds::new())), Verdict::NotJudged);
        let given_bounds = GivenBounds::from([("rest.own-memory".to_owned(), 80.0)]);
        assert_eq!(verdict(&rows(&given_bounds)), Verdict::Missed, "no explanation applies to a given bound");
    }

    #[test]
    fn a_missing_figure_is_an_error() {
        let error = rows(&groups(), &Measurements::default(), &[], true, &GivenBounds::new()).unwrap_err();
        assert!(error.to_string().contains("was not measured"), "{error}");
        let some = rows(&["size"], &measurements("rest.cpu", f64::NAN), &[], true, &GivenBounds::new());
        assert_eq!(some.unwrap().len(), 2, "other groups are not looked at");
        let broken = measurements("rest.own-memory", f64::NAN);
        assert!(rows(&groups(), &broken, &[], true, &GivenBounds::new()).is_err());
    }
}
