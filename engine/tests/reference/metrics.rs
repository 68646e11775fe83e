//! `metrics.md`, from the table of metrics.

use crate::{contents, described, escaped, header, row};
use reprise_engine::commands::METRICS;

const INTRODUCTION: &str = "\
# Metrics

With `metrics-port 9121`, Prometheus can read `http://127.0.0.1:9121/metrics`. The endpoint has no password and no TLS, so
keep `metrics-bind` on an address that strangers cannot reach. [Monitoring](../guides/monitoring.md) says how to set up
Prometheus, the dashboard and the alerts.

No exporter is needed. Names, types and labels are those of redis_exporter, and the values come from `INFO`. A metric is
there only where it applies: those of a cluster, for example, only in cluster mode.

redis_exporter's Grafana dashboard, and the dashboard and alerts of its `redis-mixin`, use no metric that is missing here.
What is missing is what the exporter learns by reading keys (`check-keys`, the lengths of lists and streams), and its
metrics about itself.
";

pub(crate) fn page() -> String {
    let mut page = INTRODUCTION.to_string() + &contents(METRICS.iter().map(|topic| topic.0));
    for (topic, metrics) in METRICS {
        page += &format!("\n## {topic}\n");
        page += &header(&["metric", "type", "labels", "meaning"]);
        for metric in *metrics {
            let name = format!("`redis_{}`", metric.name);
            let labels: Vec<String> = metric.labels.iter().map(|it| format!("`{it}`")).collect();
            let meaning = escaped(described(metric.name, metric.help));
            page += &row(&[&name, metric.kind.name(), &labels.join(", "), &meaning]);
        }
    }
    page
}
