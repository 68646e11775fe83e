//! DUMP and RESTORE.

use crate::resp;
use crate::testing::*;

#[test]
fn overflowing_ttl_has_expired() {
    let mut engine = engine();
    run(&mut engine, "SET k v");
    for (span, there) in [("9223372036854775807", ":0"), ("1000", ":1")] {
        let restore = alloc::format!("redis.call('restore','r',{span:?},redis.call('dump','k'))");
        let eval = alloc::format!("EVAL \"return {}\" 0", restore.replace('"', "'"));
        assert_eq!(run(&mut engine, &eval), "+OK");
        assert_eq!(run(&mut engine, "EXISTS r"), there);
    }
}

/// A dumped value is restored with the same digest in another engine; damaged payloads are refused.
#[test]
fn dump_and_restore_round_trip() {
    let (mut here, mut there) = (engine(), engine());
    let values = [
        "SET k hello",
        "SET k 12345",
        "RPUSH k a b 3",
        "SADD k 1 2 3",
        "SADD k a b c",
        "ZADD k 1 a 2.5 b",
        "HSET k f v g w",
        "XADD k 1-1 f v",
    ];
    for command in values {
        run(&mut here, "DEL k");
        run(&mut here, command);
        let mut request = alloc::vec::Vec::new();
        crate::resp::write_command(&mut request, &[b"DUMP", b"k"]);
        let reads = [(conn(), &request[..])];
        let mut turn = here.receive(&reads);
        while turn.step(NOW) {}
        drop(turn);
        while here.poll_effect().is_some() {}
        while here.poll_output().is_some() {}
        let reply: alloc::vec::Vec<u8> = here.output(conn()).flatten().copied().collect();
        here.sent(conn(), reply.len());
        let start = reply.iter().position(|&b| b == b'\n').unwrap() + 1;
        let payload = &reply[start..reply.len() - 2];
        let quoted: alloc::string::String = payload
            .iter()
            .map(|b| alloc::format!("\\x{b:02x}"))
            .collect();
        assert!(resp::split_words(alloc::format!("\"{quoted}\"").as_bytes()).is_some());
        let restored = run(
            &mut there,
            &alloc::format!("RESTORE k 0 \"{quoted}\" REPLACE"),
        );
        assert_eq!(restored, "+OK", "{command}");
        let digest = "DEBUG DIGEST-VALUE k";
        here.state.config.enable_debug_command = crate::config::ProtectedAction::Yes;
        there.state.config.enable_debug_command = crate::config::ProtectedAction::Yes;
        assert_eq!(run(&mut here, digest), run(&mut there, digest), "{command}");
        let busy = run(&mut there, &alloc::format!("RESTORE k 0 \"{quoted}\""));
        assert_eq!(busy, "-BUSYKEY Target key name already exists.");
        let cut = &quoted[..quoted.len() - 4];
        let refused = run(&mut there, &alloc::format!("RESTORE l 0 \"{cut}\""));
        assert_eq!(refused, "-ERR DUMP payload version or checksum are wrong");
        let (reply, effects) = run_and_journal(
            &mut there,
            NOW,
            &alloc::format!("RESTORE t 1000 \"{quoted}\" REPLACE"),
        );
        assert_eq!(reply, "+OK");
        assert!(effects[0].contains("1700000001000") && effects[0].ends_with("ABSTTL"));
        run(&mut there, "DEL t");
    }
    assert_eq!(run(&mut there, "DUMP none"), "$-1");
    assert_eq!(
        run(&mut there, "RESTORE n -1 x"),
        "-ERR Invalid TTL value, must be >= 0"
    );
}
