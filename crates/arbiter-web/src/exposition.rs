//! Collects metrics for Prometheus' text format, version 0.0.4, which `promtool` checks and every scraper reads.
//!
//! Each scrape converts one [`arbiter_control::Snapshot`]. So there is no registry, and the values go directly to the encoder.

use prometheus::TextEncoder;
use prometheus::proto::{Bucket, Counter, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType};

/// The metric families, in the order of the text.
#[derive(Debug, Default)]
pub(super) struct Exposition {
    families: Vec<MetricFamily>,
}

/// A metric family: all samples with the same name.
pub(super) struct Family<'a>(&'a mut MetricFamily);

/// Names and values of labels.
pub(super) type Labels<'a> = &'a [(&'static str, &'a str)];

impl Exposition {
    /// Begins a family. `help` is one line, shown by every tool that lists metrics.
    pub fn family(&mut self, name: &'static str, kind: MetricType, help: &str) -> Family<'_> {
        let family = self.families.push_mut(MetricFamily::default());
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        Family(family)
    }

    /// A gauge without labels; without a sample if `value` is `None`.
    pub fn gauge(&mut self, name: &'static str, help: &str, value: impl Into<Option<f64>>) {
        let mut family = self.family(name, MetricType::GAUGE, help);
        if let Some(value) = value.into() {
            family.sample(&[], value);
        }
    }

    pub fn into_text(self) -> String {
        let mut text = String::new();
        for family in self.families {
            if let Err(error) = encode(family, &mut text) {
                tracing::error!(%error, "a metric can't be written, and is left out");
            }
        }
        text
    }
}

fn encode(mut family: MetricFamily, text: &mut String) -> prometheus::Result<()> {
    if !family.get_metric().is_empty() {
        return TextEncoder.encode_utf8(&[family], text);
    }
    // Every node describes all metrics, also those for which it has no value now. The encoder needs a sample for that.
    family.mut_metric().push(Metric::default());
    let with_sample = TextEncoder.encode_to_string(&[family])?;
    text.extend(with_sample.split_inclusive('\n').filter(|line| line.starts_with('#')));
    Ok(())
}

impl Family<'_> {
    /// A sample of a counter or a gauge.
    pub fn sample(&mut self, labels: Labels<'_>, value: f64) {
        if self.0.get_field_type() == MetricType::COUNTER {
            let mut counter = Counter::default();
            counter.set_value(value);
            self.add(labels).set_counter(counter);
        } else {
            let mut gauge = Gauge::default();
            gauge.set_value(value);
            self.add(labels).set_gauge(gauge);
        }
    }

    /// The samples of a histogram: `buckets` as (upper bound, number of values in this bucket), the last without a bound.
    pub fn histogram(&mut self, labels: Labels<'_>, buckets: &[(Option<f64>, u64)], sum: f64) {
        let (mut bounded, mut total) = (Vec::new(), 0_u64);
        for (bound, count) in buckets {
            total = total.saturating_add(*count);
            // The encoder adds the last bucket itself.
            if let Some(bound) = bound {
                let bucket = bounded.push_mut(Bucket::default());
                bucket.set_upper_bound(*bound);
                bucket.set_cumulative_count(total);
            }
        }
        let mut histogram = Histogram::default();
        histogram.set_bucket(bounded);
        histogram.set_sample_count(total);
        histogram.set_sample_sum(sum);
        self.add(labels).set_histogram(histogram);
    }

    fn add(&mut self, labels: Labels<'_>) -> &mut Metric {
        let pairs = labels.iter().map(|&(name, value)| {
            let mut pair = LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        });
        self.0.mut_metric().push_mut(Metric::from_label(pairs.collect()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_that_end_a_line_or_a_value_are_escaped() {
        let mut text = Exposition::default();
        let mut family = text.family("a_ratio", MetricType::GAUGE, "with \"quotes\",\na line and a \\");
        family.sample(&[("path", "x\"} 1\ny\\")], 0.25);
        assert_eq!(
            text.into_text(),
            "# HELP a_ratio with \"quotes\",\\na line and a \\\\\n# TYPE a_ratio gauge\n\
             a_ratio{path=\"x\\\"} 1\\ny\\\\\"} 0.25\n"
        );
    }

    #[test]
    fn a_family_without_samples_is_still_described() {
        let mut text = Exposition::default();
        text.gauge("age_seconds", "h", None);
        assert_eq!(text.into_text(), "# HELP age_seconds h\n# TYPE age_seconds gauge\n");
    }

    #[test]
    fn buckets_are_cumulative_and_the_last_one_has_no_bound() {
        let mut text = Exposition::default();
        let mut family = text.family("t_seconds", MetricType::HISTOGRAM, "h");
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
