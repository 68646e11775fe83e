//! The results of a test in the three formats of `redis-benchmark`. Scripts read them, so every character counts.

use super::latency::{Measurement, Percentile, ms};
use super::measure;
use super::nodes::{Node, Persistence};
use super::options::Options;
use super::server::Server;
use super::suite::Test;
use std::sync::Arc;

/// The first line of `--csv`.
pub(crate) const CSV_HEADER: &str = "\"test\",\"rps\",\"avg_latency_ms\",\"min_latency_ms\",\"p50_latency_ms\",\
                              \"p95_latency_ms\",\"p99_latency_ms\",\"max_latency_ms\"\n";

/// A rate counts as reached with this share of it.
const RATE_REACHED: f64 = 0.99;

/// What is printed before the tests of a cluster.
pub(crate) fn cluster(nodes: &[Arc<Node>]) -> String {
    let mut text = format!("Cluster has {} master nodes:\n\n", nodes.len());
    for (index, node) in nodes.iter().enumerate() {
        text += &format!("Master {index}: {} {}\n", node.id, node.address);
    }
    text + "\n"
}

/// The report with the conditions and the distributions.
pub(crate) fn full(
    test: &Test,
    options: &Options,
    server: &Server,
    result: &Measurement,
) -> Vec<u8> {
    let (load, seconds) = (&options.load, result.elapsed.as_secs_f64());
    let mut text = format!(
        " ======\n  {} requests completed in {seconds:.2} seconds\n",
        result.answered
    );
    text += &format!("  {} parallel clients\n", load.clients);
    text += &format!("  {} bytes payload\n", test.payload_bytes);
    text += &format!("  keep alive: {}\n", load.keep_alive);
    text += &match server.is_cluster() {
        true => cluster_configuration(&server.nodes()),
        false => host_configuration(&server.nodes()[0]),
    };
    text += &match measure::threads(options, server) {
        Some(threads) => format!("  multi-thread: yes\n  threads: {threads}\n"),
        None => "  multi-thread: no\n".into(),
    };
    if let Some(rate) = load.rate() {
        text += &format!("  target rate: {rate} per second\n");
    }
    titled("====== ", test, &(text + &latencies(result)))
}

/// The line of `-q`.
pub(crate) fn quiet(test: &Test, result: &Measurement) -> Vec<u8> {
    let (rps, p50) = (result.throughput(), result.percentile_ms(50.0));
    let figures = format!(": {rps:.2} requests per second, p50={p50:.3} msec\n");
    titled("", test, &figures)
}

/// The line of `--csv`.
pub(crate) fn csv(test: &Test, result: &Measurement) -> Vec<u8> {
    let latencies = result.summary_ms().map(|ms| format!(",\"{ms:.3}\""));
    let figures = format!("\",\"{:.2}\"{}\n", result.throughput(), latencies.concat());
    titled("\"", test, &figures)
}

/// What a reader of the figures has to know.
pub(crate) fn warnings(
    test: &Test,
    options: &Options,
    result: &Measurement,
) -> impl Iterator<Item = String> {
    let (rps, unanswered) = (result.throughput(), result.unanswered);
    let missed = options.load.rate().filter(|rate| rps < rate * RATE_REACHED);
    let all = [
        missed.map(|rate| format!("the rate of {rate} per second was not reached, only {rps:.2}")),
        (unanswered > 0).then(|| {
            format!("{unanswered} requests had no reply by the end, and count with the time that they had waited")
        }),
        (result.errors > 0).then(|| {
            format!("{} requests were answered with a redirection", result.errors)
        }),
    ];
    let title = String::from_utf8_lossy(&test.title);
    (all.into_iter().flatten()).map(move |text| format!("{title}: {text}."))
}

/// A title is the user's bytes, which need not be UTF-8.
fn titled(before: &str, test: &Test, after: &str) -> Vec<u8> {
    [before.as_bytes(), &test.title, after.as_bytes()].concat()
}

fn host_configuration(node: &Node) -> String {
    let Some(Persistence { save, appendonly }) = &node.persistence else {
        return String::new();
    };
    format!(
        "  host configuration \"save\": {save}\n  host configuration \"appendonly\": {appendonly}\n"
    )
}

fn cluster_configuration(nodes: &[Arc<Node>]) -> String {
    let mut text = format!("  cluster mode: yes ({} masters)\n", nodes.len());
    for (index, node) in nodes.iter().enumerate() {
        if let Some(Persistence { save, appendonly }) = &node.persistence {
            let save = if save.is_empty() { "NONE" } else { save };
            text += &format!("  node [{index}] configuration:\n");
            text += &format!("    save: {save}\n    appendonly: {appendonly}\n");
        }
    }
    text
}

fn latencies(result: &Measurement) -> String {
    let names = ["avg", "min", "p50", "p95", "p99", "max"].map(|name| format!("{name:>9}"));
    let figures = result.summary_ms().map(|ms| format!("{ms:9.3}"));
    let mut text = distribution(
        "Latency by percentile distribution",
        &result.by_percentile(),
    );
    text += &distribution("Cumulative distribution of latencies", &result.by_latency());
    text += &format!(
        "\nSummary:\n  throughput summary: {:.2} requests per second\n",
        result.throughput()
    );
    text += "  latency summary (msec):\n";
    text + &format!("    {}\n    {}\n", names.join(" "), figures.join(" "))
}

fn distribution(heading: &str, steps: &[Percentile]) -> String {
    let mut text = format!("\n{heading}:\n");
    for &Percentile { percent, us, count } in steps {
        let ms = ms(us);
        text += &format!("{percent:.3}% <= {ms:.3} milliseconds (cumulative count {count})\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::options::tests::parse;
    use super::*;
    use std::time::Duration;

    fn example() -> (Test, Measurement) {
        let mut result = Measurement::new(3);
        for (us, requests) in [(400, 4), (980, 3), (1_820, 2), (8_530, 1), (90_000, 0)] {
            result.add_answered(Duration::from_micros(us), requests);
        }
        result.elapsed = Duration::from_millis(4);
        let test = Test {
            title: b"GET".to_vec(),
            batch: Default::default(),
            payload_bytes: 3,
        };
        (test, result)
    }

    #[test]
    fn the_distributions_have_the_steps_of_redis_benchmark() {
        let expected = "
Latency by percentile distribution:
0.000% <= 0.407 milliseconds (cumulative count 4)
50.000% <= 0.983 milliseconds (cumulative count 7)
75.000% <= 1.823 milliseconds (cumulative count 9)
93.750% <= 8.535 milliseconds (cumulative count 10)
100.000% <= 8.535 milliseconds (cumulative count 10)

Cumulative distribution of latencies:
0.000% <= 0.103 milliseconds (cumulative count 0)
40.000% <= 0.407 milliseconds (cumulative count 4)
70.000% <= 1.007 milliseconds (cumulative count 7)
90.000% <= 1.903 milliseconds (cumulative count 9)
100.000% <= 9.103 milliseconds (cumulative count 10)

Summary:
  throughput summary: 2500.00 requests per second
  latency summary (msec):
          avg       min       p50       p95       p99       max
        1.673     0.400     0.983     8.535     8.535     8.535
";
        assert_eq!(latencies(&example().1), expected);
    }

    #[test]
    fn the_short_formats_have_one_line() {
        let (test, result) = example();
        let line = b"GET: 2500.00 requests per second, p50=0.983 msec\n";
        assert_eq!(quiet(&test, &result), line);
        let line = r#""GET","2500.00","1.673","0.400","0.983","8.535","8.535","8.535""#;
        assert_eq!(csv(&test, &result), format!("{line}\n").as_bytes());
    }

    #[test]
    fn a_test_without_replies_has_a_report() {
        let text = latencies(&Measurement::new(1));
        assert!(!text.contains("NaN") && !text.contains("inf"), "{text}");
    }

    #[test]
    fn a_missed_rate_is_reported() {
        let (test, result) = example();
        let count = |line| warnings(&test, &parse(line), &result).count();
        assert_eq!((count("--rate 2510"), count("--rate 2600")), (0, 1));
    }
}
