//! The generator as `reprise-bench` uses it.

use crate::mock;
use reprise_client::benchmark::{Batch, Generator};
use reprise_tests::wait::{SOON, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

fn generator(port: u16, options: &str) -> Generator {
    Generator::new(&format!("-p {port} {options}")).unwrap()
}

fn pings(count: usize) -> Batch {
    (0..count).fold(Batch::default(), |batch, _| batch.with(&["PING"]))
}

/// A server that answers all requests, and counts them.
fn counting_server() -> (u16, Arc<AtomicUsize>) {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let port = mock::serve(move |_| {
        counter.fetch_add(1, SeqCst);
        "+OK\r\n"
    });
    (port, requests)
}

#[test]
fn batches_of_any_length_are_sent_in_turn() {
    let (port, requests) = counting_server();
    let sent = generator(port, "-c 2 -n 5").run(&[pings(1), pings(10)]);
    assert_eq!((sent.unwrap().answered, requests.load(SeqCst)), (23, 23));
}

#[test]
fn errors_end_the_run_unless_they_are_counted() {
    let port = mock::serve(|n| if n % 4 == 0 { "-OOM\r\n" } else { ":1\r\n" });
    let counting = generator(port, "-c 1 -n 2").counting_errors();
    let sent = counting.run(&[pings(4)]).unwrap();
    assert_eq!((sent.answered, sent.errors), (8, 2));
    let failed = generator(port, "-c 1 -n 2").run(&[pings(4)]);
    assert_eq!(failed.err().unwrap().to_string(), "Error from server: OOM");
}

#[test]
fn a_load_lasts_as_long_as_the_work_and_loses_no_reply() {
    for options in ["-n 1 -c 3", "-n 1 -c 3 --rate 1000"] {
        let (port, requests) = counting_server();
        let work = || until(SOON, "requests arrive", || requests.load(SeqCst) >= 20);
        let (sent, ()) = (generator(port, options).run_during(&[pings(1)], work)).unwrap();
        assert_eq!(sent.answered, requests.load(SeqCst) as u64, "{options}");
    }
}

#[test]
fn held_connections_have_sent_their_command_before_the_work() {
    let (port, requests) = counting_server();
    let held = generator(port, "-c 7").hold_during(&["PING"], || requests.load(SeqCst));
    assert_eq!(held.unwrap(), 7);
}
