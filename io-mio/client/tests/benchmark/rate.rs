//! `--rate`. A slow machine only adds latency, so all bounds are lower bounds.

use crate::mock;
use crate::tool::{calls, run};
use reprise_tests::subject;
use reprise_tests::wait::pass;
use std::time::{Duration, Instant};

#[test]
fn requests_are_spread_over_the_time() {
    let server = subject().start();
    let began = Instant::now();
    let outcome = run(
        server.port(),
        "-c 3 --threads 2 -P 2 --rate 100 -n 42 --csv -t get",
    );
    assert!(began.elapsed() >= Duration::from_millis(400));
    assert!(outcome.succeeded().figure("rps") <= 100.0);
    assert_eq!(calls(&server, "get"), 42);
}

#[test]
fn a_stall_counts_for_all_requests_that_were_due_in_it() {
    let port = mock::serve(|request| {
        if request == 0 {
            pass(Duration::from_millis(600));
        }
        "+OK\r\n"
    });
    // All are due in the first 100 ms. Counted from their sending, only one would be slow.
    let outcome = run(port, "-c 1 --rate 1000 -n 100 --csv -t get").succeeded();
    assert!(outcome.figure("min_latency_ms") >= 499.0, "{outcome:?}");
    assert!(
        outcome
            .err
            .contains("GET: the rate of 1000 per second was not reached")
    );
}

#[test]
fn a_duration_ends_although_the_server_never_replies() {
    let line = "-c 2 --rate 1000000000 --duration 0.1 --csv -t get";
    let outcome = run(mock::serve(|_| ""), line).succeeded();
    assert!(
        outcome.err.contains("100000000 requests had no reply"),
        "{outcome:?}"
    );
    assert!(outcome.figure("p50_latency_ms") >= 999.0, "{outcome:?}");
}
