//! KEYS, SCAN and RANDOMKEY.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Node, plain, shared_server, talk};

/// The user has two keys among 5,000.
fn crowded_server(settings: &str) -> Node {
    let mut node = shared_server(settings, "~app:* %W~sec:1* +@all");
    assert_eq!(node.send(1, "DEBUG POPULATE 5000 sec"), "+OK");
    node
}

/// The cursors and the keys of a whole scan.
fn scan(node: &mut Node, options: &str) -> (Vec<String>, BTreeSet<String>) {
    let (mut cursors, mut keys) = (Vec::<String>::new(), BTreeSet::new());
    while cursors.last().is_none_or(|cursor| cursor != "0") {
        let cursor = cursors.last().map_or("0", String::as_str);
        let reply = plain(&node.run(&format!("SCAN {cursor} {options}")));
        let mut words = reply.split(' ').map(String::from);
        cursors.extend(words.next());
        keys.extend(words);
    }
    (cursors, keys)
}

#[test]
fn only_readable_keys_are_listed_also_in_steps() {
    for settings in ["long-command-step 0", "long-command-step 200"] {
        let node = &mut crowded_server(settings);
        talk(node, "KEYS *doc => app:doc\nKEYS sec:1* =>");
        let (cursors, keys) = scan(node, "COUNT 500");
        assert!(keys.iter().eq(["app:doc", "app:ts"]), "{keys:?}");
        assert!(cursors.len() >= 9, "the work of a call is bounded");
        for pattern in ["sec:*", "sec:7", "none"] {
            let guess = scan(node, &format!("COUNT 500 MATCH {pattern}"));
            assert_eq!(guess, (cursors.clone(), BTreeSet::new()));
        }
    }
}

#[test]
fn a_random_key_is_any_readable_one() {
    for settings in ["long-command-step 0", "long-command-step 2000"] {
        let node = &mut crowded_server(settings);
        let drawn = BTreeSet::from_iter((0..12).map(|_| plain(&node.run("RANDOMKEY"))));
        assert!(drawn.iter().eq(["app:doc", "app:ts"]), "{drawn:?}");
        talk(node, "DEL app:doc app:ts\nHELLO 3");
        assert_eq!(node.run("RANDOMKEY"), "_");
    }
}

#[test]
fn a_scan_of_a_cluster_has_only_readable_keys() {
    let node = &mut super::server("cluster-enabled yes");
    talk(node, "CLUSTER ADDSLOTSRANGE 0 16383");
    node.advance(3000);
    talk(
        node,
        "MSET app:{a} 1 sec:{a} 2 => OK
         ACL SETUSER app on nopass ~app:* +@all
         AUTH app x
         CLUSTERSCAN 0-{a}-0 SLOT 15495 => 0 app:{a}",
    );
}
