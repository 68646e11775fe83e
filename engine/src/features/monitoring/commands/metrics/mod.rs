//! INFO in the Prometheus text format 0.0.4, with the metric names of redis_exporter, so that dashboards and alerts
//! made for it work.
//!
//! ```text
//! # HELP redis_connected_clients Connected clients, without replicas.
//! # TYPE redis_connected_clients gauge
//! redis_connected_clients 7
//! ```
//!
//! All values are parsed from the lines of INFO and CLUSTER INFO, so they cannot contradict these.
//! Sources: <https://prometheus.io/docs/instrumenting/exposition_formats/>,
//! <https://github.com/oliver006/redis_exporter> (names).

mod table;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write;

use super::info;
use crate::executor::server_state::ServerState;
use crate::face::Now;
use table::{INSTANCE_LABELS, LINK_LABELS, Source};
pub use table::{METRICS, Metric, MetricKind};

/// What one metric has now.
#[derive(Default)]
struct Samples {
    /// The samples: the suffix and labels after the metric's name, and the value.
    samples: Vec<(String, String)>,
    /// The suffixes and labels that have a sample.
    series: BTreeSet<String>,
}

/// The metrics by name, since the format requires all samples of a metric to be together.
#[derive(Default)]
struct Metrics(BTreeMap<&'static str, Samples>);

/// All metrics of the engine.
pub(crate) fn render(state: &ServerState, now: Now) -> String {
    let mut lines = info::report(state, now);
    if let Some(cluster) = &state.cluster {
        lines += &cluster.info(now);
    }
    // (Exporters read these from SLOWLOG and CONFIG, not from INFO.)
    let (length, last, micros) = state.logs.slow_log.latest();
    let slowest = scaled(&micros.to_string(), 1e6);
    let _ = write!(
        lines,
        "slowlog_length:{length}\r\nslowlog_last_id:{last}\r\nslowlog_last_seconds:{slowest}\r\n\
         config_maxmemory:{}\r\nconfig_io_threads:{}\r\nlatest_fork_seconds:0\r\n",
        state.config.maxmemory, state.config.io_threads,
    );
    from_info(&lines, state.process.started.unix_ms() / 1000)
}

/// `started_s` is the Unix time at which the server started.
fn from_info(lines: &str, started_s: u64) -> String {
    let mut metrics = Metrics::default();
    metrics.add_plain("up", "1");
    let pairs = || {
        lines
            .lines()
            .filter_map(|line| line.trim_end().split_once(':'))
    };
    // (From the end, so that the first of two lines with one name counts.)
    let by_name: BTreeMap<&str, &str> = pairs().rev().collect();
    let field = |name: &str| by_name.get(name).copied();
    metrics.instance(&field);
    let started = started_s.to_string();
    metrics.add_plain("start_time_seconds", &started);
    for (name, value) in pairs() {
        for metric in table::all() {
            match metric.source {
                Source::Field(known) if known == name => metrics.add_plain(metric.name, value),
                Source::FieldOfLink(known) if known == name => {
                    metrics.link(metric.name, value, &field)
                }
                _ => {}
            }
        }
        metrics.add_parsed_line(name, value, &field);
    }
    metrics.text()
}

/// `server` of `tls_server_cert_expires_in_seconds`.
fn certificate_role(field: &str) -> Option<&str> {
    field
        .strip_prefix("tls_")?
        .strip_suffix("_cert_expires_in_seconds")
}

/// `50` of `hit_ratio_at_50pct_memory`.
fn memory_percent(field: &str) -> Option<&str> {
    (field.strip_prefix("hit_ratio_at_")?).strip_suffix("pct_memory")
}

/// A value as a number; words such as `ok` and `up` become 0 or 1.
fn number(value: &str) -> Option<String> {
    match value {
        "ok" | "up" | "true" => Some("1".into()),
        "err" | "fail" | "down" | "false" => Some("0".into()),
        _ => value
            .parse::<f64>()
            .ok()
            .filter(|n| n.is_finite())
            .map(|_| value.to_string()),
    }
}

/// `{name="value",…}`.
fn labels(pairs: &[(&str, &str)]) -> String {
    let mut text = String::from("{");
    for (n, (name, value)) in pairs.iter().enumerate() {
        text += if n > 0 { "," } else { "" };
        let _ = write!(text, "{name}=\"");
        for c in value.chars() {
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

/// The value of `name` in `name=value,…`.
fn value_of<'a>(value: &'a str, name: &str) -> Option<&'a str> {
    value
        .split(',')
        .find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
}

/// Converts a number to a unit `per_unit` times as large, with up to nine decimal places.
fn scaled(value: &str, per_unit: f64) -> String {
    const PLACES: f64 = 1e9;
    value.parse::<f64>().map_or_else(
        |_| "0".into(),
        |n| (libm::round(n / per_unit * PLACES) / PLACES).to_string(),
    )
}

impl Metrics {
    /// Adds a sample, unless its value is no number or its series exists: either would make Prometheus refuse all.
    fn add(&mut self, name: &'static str, tail: String, value: &str) {
        let Some(value) = number(value) else {
            return;
        };
        let metric = self.0.entry(name).or_default();
        if metric.series.insert(tail.clone()) {
            metric.samples.push((tail, value));
        }
    }

    /// Whether the sample exists already: the format forbids duplicates.
    fn has(&self, name: &str, tail: &str) -> bool {
        let metric = self.0.get(name);
        metric.is_some_and(|metric| metric.series.contains(tail))
    }

    fn add_plain(&mut self, name: &'static str, value: &str) {
        self.add(name, String::new(), value);
    }

    fn instance<'a>(&mut self, field: &impl Fn(&str) -> Option<&'a str>) {
        let of = |name| field(name).unwrap_or_default();
        let about = INSTANCE_LABELS.map(|name| (name, of(name)));
        self.add("instance_info", labels(&about), "1");
        if of("role") == "slave" {
            let primary = [
                ("master_host", of("master_host")),
                ("master_port", of("master_port")),
                ("read_only", of("slave_read_only")),
            ];
            self.add("slave_info", labels(&primary), "1");
        }
    }

    /// Lines whose names or values need parsing.
    fn add_parsed_line<'a>(
        &mut self,
        name: &str,
        value: &str,
        field: &impl Fn(&str) -> Option<&'a str>,
    ) {
        if let Some(command) = name.strip_prefix("cmdstat_") {
            self.command(command, value);
        } else if let Some(command) = name.strip_prefix("latency_percentiles_usec_") {
            let calls = field(&format!("cmdstat_{command}")).unwrap_or_default();
            self.latency(command, value, calls);
        } else if let Some(error) = name.strip_prefix("errorstat_") {
            let count = value_of(value, "count").unwrap_or("0");
            let error = labels(&[("err", error)]);
            self.add("errors_total", error, count);
        } else if let Some(role) = certificate_role(name) {
            if field(&format!("tls_{role}_cert_serial")) != Some("none") {
                self.add(
                    "tls_cert_expires_in_seconds",
                    labels(&[("cert", role)]),
                    value,
                );
            }
        } else if let Some(percent) = memory_percent(name) {
            let factor = labels(&[("memory_factor", &scaled(percent, 100.0))]);
            self.add("hit_ratio_estimate", factor, value);
        } else if name == "group_state" && field("group_has_leader").is_some() {
            let leads = if value == "leader" { "1" } else { "0" };
            self.add_plain("replication_group_is_leader", leads);
        } else if is_numbered(name, "db") {
            self.database(name, value);
        } else if is_numbered(name, "slave") {
            self.replica(name, value);
        }
    }

    fn command(&mut self, command: &str, value: &str) {
        let of = |name| value_of(value, name).unwrap_or("0");
        let mut add = |name, value: &str| self.add(name, labels(&[("cmd", command)]), value);
        add("commands_total", of("calls"));
        add("commands_duration_seconds_total", &scaled(of("usec"), 1e6));
        add("commands_rejected_calls_total", of("rejected_calls"));
        add("commands_failed_calls_total", of("failed_calls"));
    }

    fn latency(&mut self, command: &str, value: &str, calls: &str) {
        const NAME: &str = "latency_percentiles_usec";
        let percentiles = || {
            let parts = value.split(',');
            parts.filter_map(|part| part.strip_prefix('p')?.split_once('='))
        };
        // Quantiles as fractions, as Prometheus defines them, and as percentages, as redis_exporter reports them.
        for per_unit in [100.0, 1.0] {
            for (percent, micros) in percentiles() {
                let quantile = scaled(percent, per_unit);
                let tail = labels(&[("cmd", command), ("quantile", &quantile)]);
                self.add(NAME, tail, micros);
            }
        }
        for (suffix, of) in [("_sum", "usec"), ("_count", "calls")] {
            let tail = format!("{suffix}{}", labels(&[("cmd", command)]));
            self.add(NAME, tail, value_of(calls, of).unwrap_or("0"));
        }
    }

    fn database(&mut self, name: &str, value: &str) {
        let of = |name| value_of(value, name).unwrap_or("0");
        let mut add = |metric, value: &str| self.add(metric, labels(&[("db", name)]), value);
        add("db_keys", of("keys"));
        add("db_keys_expiring", of("expires"));
        add("db_avg_ttl_seconds", &scaled(of("avg_ttl"), 1e3));
        if let Some(count) = value_of(value, "subexpiry") {
            add("db_keys_with_expiring_items", count);
        }
    }

    fn replica(&mut self, line: &str, value: &str) {
        let of = |name| value_of(value, name).unwrap_or_default();
        let about = [
            ("slave_ip", of("ip")),
            ("slave_port", of("port")),
            ("slave_state", of("state")),
            ("slave", line),
        ];
        let name = "connected_slave_offset_bytes";
        // Several replicas may have the same address and port; then a label with the line's name distinguishes them.
        let mut tail = labels(&about[..3]);
        if self.has(name, &tail) {
            tail = labels(&about);
        }
        self.add(name, tail.clone(), of("offset"));
        let name = "connected_slave_lag_seconds";
        self.add(name, tail, of("lag"));
    }

    /// Adds what a replica says of the link to its primary.
    fn link<'a>(
        &mut self,
        name: &'static str,
        value: &str,
        field: &impl Fn(&str) -> Option<&'a str>,
    ) {
        // A witness, or a member that has yet to find its leader, has no link that could be down.
        if name.starts_with("master_") && field("master_host") == Some("") {
            return;
        }
        let primary = LINK_LABELS.map(|label| (label, field(label).unwrap_or_default()));
        self.add(name, labels(&primary), value);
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

/// Whether the name is `prefix` followed by a number.
fn is_numbered(name: &str, prefix: &str) -> bool {
    name.strip_prefix(prefix)
        .is_some_and(|n| !n.is_empty() && n.bytes().all(|b| b.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: &str = "# Server\r\nredis_version:8.0.6\r\nos:Linux\r\nuptime_in_seconds:40\r\n\
        # Memory\r\nused_memory:1000\r\nused_memory_human:1000B\r\nmaxmemory_policy:a\"b\\c\r\n\
        # Persistence\r\nrdb_last_bgsave_status:err\r\n\
        # Replication\r\nrole:slave\r\nmaster_host:h\r\nmaster_port:1\r\nmaster_link_status:up\r\n\
        slave0:ip=::1,port=6380,state=online,offset=14,lag=1\r\n\
        slave1:ip=::1,port=6380,state=online,offset=15,lag=0\r\n\
        # Clients\r\nmaxclients:77\r\nused_memory_functions:1\r\nused_memory_vm_functions:2\r\n\
        # Commandstats\r\ncmdstat_get:calls=2,usec=3,usec_per_call=1.50,rejected_calls=0,failed_calls=1\r\n\
        # Hitratios\r\nhit_ratio_at_25pct_memory:0.5000\r\nhit_ratio_at_400pct_memory:0.9000\r\n\
        # Errorstats\r\nerrorstat_ERR:count=5\r\n\
        # Latencystats\r\nlatency_percentiles_usec_get:p50=1.003,p99.9=2.007\r\n\
        # Keyspace\r\ndb0:keys=3,expires=1,avg_ttl=1500\r\n";

    #[test]
    fn info_lines_become_metrics() {
        let text = from_info(INFO, 60);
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
        let info = "latency_percentiles_usec_get:p50=2,p0.5=1\r\nlatency_percentiles_usec_set:p50=4,p0.5=3\r\n";
        let text = from_info(info, 0);
        let medians = text.lines().filter(|line| line.contains("\"0.5\""));
        let expected = [
            "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.5\"} 2",
            "redis_latency_percentiles_usec{cmd=\"set\",quantile=\"0.5\"} 4",
        ];
        assert_eq!(Vec::from_iter(medians), expected);
    }

    #[test]
    fn no_line_of_info_makes_the_metrics_unreadable() {
        let info = "errorstat_A:count=5:count=1\r\nerrorstat_B:count=1\r\nerrorstat_B:count=2\r\n\
            hz:1\r\nhz:2\r\ndb0:keys=many\r\nslave0:ip=a\r\n";
        let text = from_info(info, 0);
        let samples = text.lines().filter(|line| !line.starts_with('#'));
        let expected = [
            "redis_db_avg_ttl_seconds{db=\"db0\"} 0",
            "redis_db_keys_expiring{db=\"db0\"} 0",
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
        let more = "tls_ca_cert_expires_in_seconds:9\r\ngroup_state:leader\r\ngroup_has_leader:1\r\n\
            db1:keys=1,subexpiry=1\r\n";
        let text = from_info(&format!("{INFO}{more}"), 0);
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
