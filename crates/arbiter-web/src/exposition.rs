//! Writes Prometheus' text format, version 0.0.4, which `promtool` checks and every scraper reads.
//!
//! This does not use the Prometheus client library: each scrape converts one [`arbiter_control::Snapshot`], so there is no
//! registry to keep, and the library only writes OpenMetrics, which `promtool check metrics` does not read.

/// The type of a metric family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Goes up and down.
    Gauge,
    /// Only goes up while the process runs.
    Counter,
    /// Counts values in buckets.
    Histogram,
}

/// The text, to which one family after the other is added.
#[derive(Debug, Default)]
pub(super) struct Exposition {
    text: String,
}

/// A metric family: all samples with the same name.
pub(super) struct Family<'a> {
    text: &'a mut String,
    name: &'static str,
}

/// Names and values of labels.
pub(super) type Labels<'a> = &'a [(&'static str, &'a str)];

impl Exposition {
    /// Begins a family. `help` is one line, shown by every tool that lists metrics.
    pub fn family(&mut self, name: &'static str, kind: Kind, help: &str) -> Family<'_> {
        let kind = match kind {
            Kind::Gauge => "gauge",
            Kind::Counter => "counter",
            Kind::Histogram => "histogram",
        };
        self.push(&format!("# HELP {name} {}\n# TYPE {name} {kind}\n", escaped(help, false)));
        Family { text: &mut self.text, name }
    }

    /// A gauge without labels; without a sample if `value` is `None`.
    pub fn gauge(&mut self, name: &'static str, help: &str, value: impl Into<Option<f64>>) {
        let mut family = self.family(name, Kind::Gauge, help);
        if let Some(value) = value.into() {
            family.sample(&[], value);
        }
    }

    pub fn into_text(self) -> String {
        self.text
    }

    fn push(&mut self, text: &str) {
        self.text.push_str(text);
    }
}

impl Family<'_> {
    pub fn sample(&mut self, labels: Labels<'_>, value: f64) {
        self.write_sample("", labels, None, value);
    }

    /// The samples of a histogram: `buckets` as (upper bound, number of values in this bucket), the last without a bound.
    pub fn histogram(&mut self, labels: Labels<'_>, buckets: &[(Option<f64>, u64)], sum: f64) {
        let mut total = 0_u64;
        for (bound, count) in buckets {
            total = total.saturating_add(*count);
            let bound = bound.map_or_else(|| "+Inf".to_owned(), |bound| bound.to_string());
            self.write_sample("_bucket", labels, Some(&bound), number(total));
        }
        self.write_sample("_sum", labels, None, sum);
        self.write_sample("_count", labels, None, number(total));
    }

    fn write_sample(&mut self, suffix: &str, labels: Labels<'_>, bound: Option<&str>, value: f64) {
        let le = bound.map(|bound| ("le", bound));
        let labels: Vec<String> = labels
            .iter()
            .copied()
            .chain(le)
            .map(|(name, value)| format!("{name}=\"{}\"", escaped(value, true)))
            .collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        self.text.push_str(&format!("{}{suffix}{labels} {value}\n", self.name));
    }
}

/// A count as a floating-point number, the only type of the format. Exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "the format only has floating-point numbers")]
pub(super) const fn number(count: u64) -> f64 {
    count as f64
}

/// A flag as a number.
pub(super) const fn flag(set: bool) -> f64 {
    if set { 1.0 } else { 0.0 }
}

/// Escapes a text. Quotation marks are escaped in label values, but not in help texts.
fn escaped(text: &str, quotes: bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' => escaped.push_str("\\\\"),
            '\n' => escaped.push_str("\\n"),
            '"' if quotes => escaped.push_str("\\\""),
            other => escaped.push(other),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_that_end_a_line_or_a_value_are_escaped() {
        let mut text = Exposition::default();
        let mut family = text.family("a_ratio", Kind::Gauge, "with \"quotes\",\na line and a \\");
        family.sample(&[("path", "x\"} 1\ny\\")], 0.25);
        assert_eq!(
            text.into_text(),
            "# HELP a_ratio with \"quotes\",\\na line and a \\\\\n# TYPE a_ratio gauge\n\
             a_ratio{path=\"x\\\"} 1\\ny\\\\\"} 0.25\n"
        );
    }

    #[test]
    fn buckets_are_cumulative_and_the_last_one_has_no_bound() {
        let mut text = Exposition::default();
        let mut family = text.family("t_seconds", Kind::Histogram, "h");
        family.histogram(
            &[("stage", "s")],
            &[(Some(0.005), 2), (Some(1.0), 0), (Some(2.5), 1), (None, 4)],
            9.5,
        );
        let text = text.into_text();
        let samples: Vec<_> = text.lines().skip(2).collect();
        assert_eq!(
            samples,
            [
                "t_seconds_bucket{stage=\"s\",le=\"0.005\"} 2",
                "t_seconds_bucket{stage=\"s\",le=\"1\"} 2",
                "t_seconds_bucket{stage=\"s\",le=\"2.5\"} 3",
                "t_seconds_bucket{stage=\"s\",le=\"+Inf\"} 7",
                "t_seconds_sum{stage=\"s\"} 9.5",
                "t_seconds_count{stage=\"s\"} 7",
            ]
        );
    }
}
