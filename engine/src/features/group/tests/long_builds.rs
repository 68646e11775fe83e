//! A transaction or script that needs an index which is not built yet.

use alloc::format;

use super::alone::leader;

/// In a single turn, the others would not hear from the leader, and would replace it.
#[test]
fn an_index_is_built_and_emptied_over_several_turns() {
    let create = "'FT.CREATE', 'i', 'SCHEMA', 'f', 'TAG'";
    for (words, reply, keys) in [
        ("FT.SEARCH i * LIMIT 0 0", "*1 :3000", ":3000"),
        ("FT.DROPINDEX i DD", "+OK", ":0"),
    ] {
        let call = words.replace(' ', "', '");
        let script = format!("EVAL \"redis.call({create}) return redis.call('{call}')\" 0\r\n");
        let transaction = format!("MULTI\r\nFT.CREATE i SCHEMA f TAG\r\n{words}\r\nEXEC\r\n");
        for request in [script, transaction] {
            let mut node = leader();
            let fill = "EVAL \"for n = 1, 3000 do redis.call('hset', n, 'f', n) end\" 0";
            assert_eq!(node.run(fill), "$-1");
            assert_eq!(node.run("CONFIG SET long-command-step 100"), "+OK");
            assert_eq!(node.run("CONFIG RESETSTAT"), "+OK");
            node.join(1);
            node.hold = true;
            node.feed(1, request.as_bytes(), 1);
            assert!(node.engine.state.suspended.owns_data(), "{request}");
            node.hold = false;
            node.settle();
            assert!(node.heard(1).ends_with(reply), "{request}");
            assert_eq!(node.run("DBSIZE"), keys);
            let name = words.split(' ').next().unwrap().to_lowercase();
            let stats = node.run("INFO commandstats").to_lowercase();
            assert!(stats.contains(&format!("{name}:calls=1,")), "{stats}");
            node.engine.invariants();
        }
    }
}
