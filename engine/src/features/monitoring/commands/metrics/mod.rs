//! The fields of INFO and CLUSTER INFO in the Prometheus text format 0.0.4, with the metric names of redis_exporter, so that
//! dashboards and alerts made for it work.
//!
//! ```text
//! # HELP redis_connected_clients Connected clients, without replicas.
//! # TYPE redis_connected_clients gauge
//! redis_connected_clients 7
//! ```
//!
//! Sources: <https://prometheus.io/docs/instrumenting/exposition_formats/>,
//! <https://github.com/oliver006/redis_exporter> (names).

mod table;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write;

use reprise_base::info::{Fields, Value};

use crate::resp::unmarked;
use table::{INSTANCE_LABELS, LINK_LABELS, Source};
pub use table::{METRICS, Metric, MetricKind};

/// The samples of one metric.
#[derive(Default)]
struct Samples {
    /// For each sample: the suffix and labels after the metric's name, and the value.
    samples: Vec<(String, String)>,
    /// The suffixes and labels that have a sample.
    series: BTreeSet<String>,
}

/// The metrics by name, since the format requires all samples of a metric to be together.
#[derive(Default)]
struct Metrics(BTreeMap<&'static str, Samples>);

const ONE: Value = Value::Integer(1);

/// The metrics for these fields. `started_s` is the Unix time at which the server started.
pub(super) fn render(info: &Fields, started_s: u64) -> String {
    let mut metrics = Metrics::default();
    metrics.add("up", "", &ONE);
    metrics.add("start_time_seconds", "", &started_s.into());
    metrics.add_instance(info);
    metrics.add_rows(info);
    metrics.add_commands(info);
    metrics.add_latencies(info);
    metrics.add_databases(info);
    metrics.add_replicas(info);
    for (code, record) in info.about("errorstat_{}") {
        let code = unmarked(code.to_string(), false);
        metrics.add(
            "errors_total",
            &labels(&[("err", code)]),
            part(record, "count"),
        );
    }
    let serials = info.about("tls_{}_cert_serial");
    for ((role, left_s), (_, serial)) in info.about("tls_{}_cert_expires_in_seconds").zip(serials) {
        if *serial != "none".into() {
            let role = labels(&[("cert", role)]);
            metrics.add("tls_cert_expires_in_seconds", &role, left_s);
        }
    }
    for (percent, ratio) in info.about("hit_ratio_at_{}pct_memory") {
        let factor = labels(&[("memory_factor", scaled(percent, 100.0))]);
        metrics.add("hit_ratio_estimate", &factor, ratio);
    }
    if let Some(state) = info.get("group_state") {
        let leads = *state == "leader".into();
        metrics.add("replication_group_is_leader", "", &leads.into());
    }
    metrics.text()
}

/// `{name="value",…}`.
fn labels(pairs: &[(&str, impl ToString)]) -> String {
    let mut text = String::from("{");
    for (n, (name, value)) in pairs.iter().enumerate() {
        text += if n > 0 { "," } else { "" };
        let _ = write!(text, "{name}=\"");
        for c in value.to_string().chars() {
            match c {
                '"' => text += "\\\"",
                '\\' => text += "\\\\",
                '\n' => text += "\\n",
                c => text.push(c),
            }
        }
        text.push('"');
    }
    text.push('}');
    text
}

/// The text of a field, for a label; empty if there is no such field.
fn text_of(info: &Fields, name: &str) -> String {
    info.get(name).map(Value::to_string).unwrap_or_default()
}

/// The value with this name in a record; 0 if there is none.
fn part<'a>(record: &'a Value, name: &str) -> &'a Value {
    static ZERO: Value = Value::Integer(0);
    (record.record().and_then(|fields| fields.get(name))).unwrap_or(&ZERO)
}

/// Converts a number to a unit `per_unit` times as large, with up to nine decimal places.
pub(super) fn scaled(value: &Value, per_unit: f64) -> Value {
    const PLACES: f64 = 1e9;
    let number = value.number().unwrap_or_default();
    Value::Float(libm::round(number / per_unit * PLACES) / PLACES)
}

impl Metrics {
    /// Adds a sample, unless it is not finite or its series exists: either would make Prometheus refuse all. `tail` follows the
    /// metric's name.
    fn add(&mut self, name: &'static str, tail: &str, value: &Value) {
        debug_assert!(value.number().is_some(), "{name} is no number");
        if !value.number().is_some_and(f64::is_finite) {
            return;
        }
        let text = match value {
            Value::Status(works, _) => u8::from(*works).to_string(),
            number => number.to_string(),
        };
        let metric = self.0.entry(name).or_default();
        if metric.series.insert(tail.into()) {
            metric.samples.push((tail.into(), text));
        }
    }

    fn add_instance(&mut self, info: &Fields) {
        let about = INSTANCE_LABELS.map(|name| (name, text_of(info, name)));
        self.add("instance_info", &labels(&about), &ONE);
        if text_of(info, "role") == "slave" {
            let primary = [
                ("master_host", text_of(info, "master_host")),
                ("master_port", text_of(info, "master_port")),
                ("read_only", text_of(info, "slave_read_only")),
            ];
            self.add("slave_info", &labels(&primary), &ONE);
        }
    }

    /// Adds the metrics whose rows in the table name a field.
    fn add_rows(&mut self, info: &Fields) {
        let link = labels(&LINK_LABELS.map(|name| (name, text_of(info, name))));
        // A witness, or a member that has yet to find its leader, has no link that could be down.
        let has_link = !text_of(info, "master_host").is_empty();
        for metric in table::all() {
            let (field, tail) = match metric.source {
                Source::Field(field) => (field, ""),
                Source::FieldOfLink(field) if has_link || !metric.name.starts_with("master_") => {
                    (field, link.as_str())
                }
                Source::FieldOfLink(_) | Source::Computed => continue,
            };
            if let Some(value) = info.get(field) {
                self.add(metric.name, tail, value);
            }
        }
    }

    fn add_commands(&mut self, info: &Fields) {
        for (command, stats) in info.about("cmdstat_{}") {
            let tail = &labels(&[("cmd", command)]);
            let seconds = scaled(part(stats, "usec"), 1e6);
            self.add("commands_total", tail, part(stats, "calls"));
            self.add("commands_duration_seconds_total", tail, &seconds);
            self.add(
                "commands_rejected_calls_total",
                tail,
                part(stats, "rejected_calls"),
            );
            self.add(
                "commands_failed_calls_total",
                tail,
                part(stats, "failed_calls"),
            );
        }
    }

    fn add_latencies(&mut self, info: &Fields) {
        const NAME: &str = "latency_percentiles_usec";
        for (command, percentiles) in info.about("latency_percentiles_usec_{}") {
            // Quantiles as fractions, as Prometheus defines them, and as percentages, as redis_exporter reports them.
            for per_unit in [100.0, 1.0] {
                for (percent, micros) in
                    (percentiles.record().into_iter()).flat_map(|all| all.about("p{}"))
                {
                    let quantile = scaled(percent, per_unit);
                    let tail = labels(&[("cmd", command), ("quantile", &quantile)]);
                    self.add(NAME, &tail, micros);
                }
            }
            let stats = info.about("cmdstat_{}").find(|(name, _)| *name == command);
            let none = Value::Record(Fields::default());
            for (suffix, of) in [("_sum", "usec"), ("_count", "calls")] {
                let tail = format!("{suffix}{}", labels(&[("cmd", command)]));
                self.add(NAME, &tail, part(stats.map_or(&none, |it| it.1), of));
            }
        }
    }

    fn add_databases(&mut self, info: &Fields) {
        for (db, sizes) in info.about("db{}") {
            let tail = &labels(&[("db", format!("db{db}"))]);
            let ttl_s = scaled(part(sizes, "avg_ttl"), 1e3);
            self.add("db_keys", tail, part(sizes, "keys"));
            self.add("db_keys_expiring", tail, part(sizes, "expires"));
            self.add("db_avg_ttl_seconds", tail, &ttl_s);
            self.add(
                "db_keys_with_expiring_items",
                tail,
                part(sizes, "subexpiry"),
            );
        }
    }

    fn add_replicas(&mut self, info: &Fields) {
        let mut seen = BTreeSet::new();
        for (number, replica) in info.about("slave{}") {
            let about = [
                ("slave_ip", part(replica, "ip")),
                ("slave_port", part(replica, "port")),
                ("slave_state", part(replica, "state")),
                ("slave", &format!("slave{number}").into()),
            ];
            // Several replicas may have the same address and port; then a label with the field's name distinguishes them.
            let mut tail = labels(&about[..3]);
            if !seen.insert(tail.clone()) {
                tail = labels(&about);
            }
            self.add(
                "connected_slave_offset_bytes",
                &tail,
                part(replica, "offset"),
            );
            self.add("connected_slave_lag_seconds", &tail, part(replica, "lag"));
        }
    }

    fn text(&self) -> String {
        let mut out = String::new();
        for (name, metric) in &self.0 {
            let Some(row) = table::all().find(|row| row.name == *name) else {
                debug_assert!(false, "{name} has no row in the table");
                continue;
            };
            let (help, kind) = (row.help, row.kind.name());
            let _ = write!(
                out,
                "# HELP redis_{name} {help}\n# TYPE redis_{name} {kind}\n"
            );
            for (tail, value) in &metric.samples {
                let _ = writeln!(out, "redis_{name}{tail} {value}");
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_base::info_fields;

    fn percentiles(all: &[(f64, f64)], places: usize) -> Fields {
        let mut record = Fields::default();
        for &(percent, micros) in all {
            record.add_about("p{}", Value::Float(percent), Value::Fixed(micros, places));
        }
        record
    }

    fn example() -> Fields {
        let mut info = info_fields!(
            "redis_version": "8.0.6";
            "os": "Linux";
            "uptime_in_seconds": 40;
            "used_memory": 1000;
            "used_memory_human": "1000B";
            "maxmemory_policy": "a\"b\\c";
            "rdb_last_bgsave_status": Value::ok_or_err(false);
            "role": "slave";
            "master_host": "h";
            "master_port": 1;
            "master_link_status": Value::Status(true, "up");
            "maxclients": 77;
            "used_memory_functions": 1;
            "used_memory_vm_functions": 2;
        );
        for (n, offset, lag) in [(0, 14, 1), (1, 15, 0)] {
            let replica = info_fields!("ip": "::1"; "port": 6380; "state": "online"; "offset": offset; "lag": lag);
            info.add_about("slave{}", n, replica);
        }
        let stats = info_fields!("calls": 2; "usec": 3; "rejected_calls": 0; "failed_calls": 1);
        info.add_about("cmdstat_{}", "get", stats);
        info.add_about("hit_ratio_at_{}pct_memory", 25, Value::Fixed(0.5, 4));
        info.add_about("hit_ratio_at_{}pct_memory", 400, Value::Fixed(0.9, 4));
        info.add_about("errorstat_{}", "ERR", info_fields!("count": 5));
        let times = percentiles(&[(50.0, 1.003), (99.9, 2.007)], 3);
        info.add_about("latency_percentiles_usec_{}", "get", times);
        let sizes = info_fields!("keys": 3; "expires": 1; "avg_ttl": 1500; "subexpiry": 1);
        info.add_about("db{}", 0, sizes);
        info
    }

    #[test]
    fn fields_become_metrics() {
        let text = render(&example(), 60);
        for line in [
            "redis_up 1",
            "redis_start_time_seconds 60",
            "# TYPE redis_memory_used_bytes gauge",
            "redis_memory_used_bytes 1000",
            "redis_rdb_last_bgsave_status 0",
            "redis_master_link_up{master_host=\"h\",master_port=\"1\"} 1",
            "redis_connected_slave_offset_bytes{slave_ip=\"::1\",slave_port=\"6380\",slave_state=\"online\"} 14",
            "redis_connected_slave_offset_bytes{slave_ip=\"::1\",slave_port=\"6380\",slave_state=\"online\",slave=\"slave1\"} 15",
            "redis_config_maxclients 77",
            "redis_max_clients 77",
            "redis_memory_used_functions 1",
            "redis_memory_used_functions_bytes 1",
            "redis_memory_used_vm_functions 2",
            "redis_memory_used_vm_functions_bytes 2",
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"50\"} 1.003",
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"99.9\"} 2.007",
            "redis_commands_total{cmd=\"get\"} 2",
            "redis_commands_duration_seconds_total{cmd=\"get\"} 0.000003",
            "redis_errors_total{err=\"ERR\"} 5",
            "# TYPE redis_latency_percentiles_usec summary",
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.5\"} 1.003",
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.999\"} 2.007",
            "redis_latency_percentiles_usec_sum{cmd=\"get\"} 3",
            "redis_latency_percentiles_usec_count{cmd=\"get\"} 2",
            "redis_hit_ratio_estimate{memory_factor=\"0.25\"} 0.5000",
            "redis_hit_ratio_estimate{memory_factor=\"4\"} 0.9000",
            "redis_db_keys{db=\"db0\"} 3",
            "redis_db_avg_ttl_seconds{db=\"db0\"} 1.5",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
        let series = text.lines().filter_map(|line| line.rsplit_once(' '));
        let mut series: Vec<&str> = series.map(|(name, _)| name).collect();
        let all = series.len();
        series.sort_unstable();
        series.dedup();
        assert_eq!(series.len(), all, "each series is there once\n{text}");
        assert!(text.contains("maxmemory_policy=\"a\\\"b\\\\c\""));
        assert!(!text.contains("human"));
    }

    #[test]
    fn each_command_has_each_quantile_once() {
        let mut info = Fields::default();
        for (command, median, least) in [("get", 2.0, 1.0), ("set", 4.0, 3.0)] {
            let times = percentiles(&[(50.0, median), (0.5, least)], 0);
            info.add_about("latency_percentiles_usec_{}", command, times);
        }
        let text = render(&info, 0);
        let medians = text.lines().filter(|line| line.contains("\"0.5\""));
        let expected = [
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.5\"} 2",
            "redis_latency_percentiles_usec{cmd=\"set\",quantile=\"0.5\"} 4",
        ];
        assert_eq!(Vec::from_iter(medians), expected);
    }

    #[test]
    fn no_field_makes_the_metrics_unreadable() {
        let mut info =
            info_fields!("hz": 1; "hz": 2; "mem_fragmentation_ratio": Value::Fixed(f64::NAN, 2));
        for count in [1, 2] {
            info.add_about("errorstat_{}", "B", info_fields!("count": count));
        }
        let text = render(&info, 0);
        let samples = text.lines().filter(|line| !line.starts_with('#'));
        let expected = [
            "redis_errors_total{err=\"B\"} 1",
            "redis_hz 1",
            "redis_start_time_seconds 0",
            "redis_up 1",
        ];
        let samples = samples.filter(|line| !line.contains("instance_info"));
        assert_eq!(Vec::from_iter(samples), expected);
    }

    #[test]
    fn names_are_unique() {
        let mut names = BTreeSet::new();
        for metric in table::all() {
            assert!(names.insert(metric.name), "{}", metric.name);
        }
    }

    #[test]
    fn every_computed_metric_appears_with_the_labels_of_its_row() {
        let mut info = example();
        info.add_about("tls_{}_cert_serial", "ca", "01");
        info.add_about("tls_{}_cert_expires_in_seconds", "ca", 9);
        info.add("group_state", "leader");
        let text = render(&info, 0);
        for metric in table::all().filter(|metric| metric.source == Source::Computed) {
            let name = format!("redis_{}", metric.name);
            let sample = text
                .lines()
                .find_map(|line| line.strip_prefix(&name)?.strip_prefix(['{', ' ']));
            let mut pairs: Vec<&str> = sample.expect(&name).split("=\"").collect();
            pairs.pop();
            let labels: Vec<&str> = pairs
                .iter()
                .filter_map(|it| it.rsplit(',').next())
                .collect();
            assert_eq!(labels, metric.labels, "{name}");
        }
    }
}
