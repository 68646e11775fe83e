//! `--compare`.

use crate::mock;
use crate::tool::{calls, keys, run};
use reprise_tests::subject;
use std::sync::mpsc;

#[test]
fn both_servers_get_the_same_requests() {
    let a = subject().start();
    let b = subject()
        .set("requirepass", "b")
        .login("default", "b")
        .start();
    let line = format!(
        "-c 2 -n 20 -r 1000 -t set,get --compare redis://b@127.0.0.1:{}",
        b.port()
    );
    let table = run(a.port(), &line).succeeded().out;
    assert!(
        table.contains("| GET ") && !table.contains(" - |"),
        "{table}"
    );
    assert_eq!([calls(&a, "set"), calls(&b, "set")], [60, 60]);
    assert_eq!(keys(&a), keys(&b));

    let csv = run(a.port(), &format!("{line} --csv --rounds 1")).succeeded();
    let ratio = csv.figure("rps_a") / csv.figure("rps_b");
    assert!((ratio / csv.figure("rps_ratio") - 1.0).abs() < 0.01 + 0.001 / ratio);
    assert!(csv.figure("cpu_us_per_request_b") > 0.0);
}

#[test]
fn the_servers_take_turns_to_go_first() {
    let (sender, order) = mpsc::channel();
    let [a, b] = ['a', 'b'].map(|name| {
        let sender = sender.clone();
        mock::serve(move |_| sender.send(name).map_or("", |()| "+OK\r\n"))
    });
    let line = format!("-c 1 -n 1 -t get --csv --rounds 4 --compare 127.0.0.1:{b}");
    let csv = run(a, &line).succeeded().out;
    assert_eq!(order.try_iter().collect::<String>(), "abbaabba");
    assert!(
        csv.ends_with(",\"\",\"\",\"\"\n"),
        "no CPU time without INFO: {csv}"
    );
}

#[test]
fn an_error_names_its_server() {
    let (a, b) = (mock::serve(|_| "+OK\r\n"), mock::serve(|_| "-ERR no\r\n"));
    let outcome = run(a, &format!("-c 1 -n 1 -t get --compare 127.0.0.1:{b}"));
    outcome.failed_with(&format!("127.0.0.1:{b}: Error from server: ERR no"));
}
