//! A stream as the commands that rebuild it.

use crate::Engine;
use crate::snapshot::rebuild::stream::StreamJob;
use crate::store::Collection;
use crate::testing::{conn, engine, run, send_raw};
use crate::value::stream::Stream;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

/// Checks that the commands for the stream `s` give another server the same.
fn assert_rebuilt(source: &mut Engine) {
    let store = &source.state.keyspace.store;
    let object = store.object(0, store.hasher().key(b"s"));
    let stream = object.and_then(Stream::of).expect("a stream");
    let (mut job, mut commands) = (StreamJob::new(Rc::new(stream.clone())), Vec::new());
    while !job.step(&mut commands, b"s") {}
    let target = &mut engine();
    let replies = send_raw(target, conn(), &commands);
    assert!(!replies.contains("-ERR"), "{replies}");
    for read in [
        "XRANGE s - +",
        "XINFO GROUPS s",
        "XPENDING s g - + 1000",
        "XINFO STREAM s",
        "XADD s IDMP p m * f v",
    ] {
        // The stream's layout in memory may differ.
        let [before, after] = [&mut *source, &mut *target].map(|engine| {
            let reply = run(engine, read);
            String::from(reply.rsplit("last-generated-id").next().unwrap_or_default())
        });
        assert_eq!(before, after, "{read}");
    }
}

#[test]
fn deleted_entries_stay_pending_and_remembered() {
    for changes in [
        &[][..],
        &["XTRIM s MINID 150"],
        &["XTRIM s MAXLEN 0"],
        &["XDEL s 1 7 200"],
        &[
            "XTRIM s MINID 70",
            "XDEL s 100",
            "XNACK s g FAIL IDS 2 100 3",
        ],
        &["XADD s IDMP p m * f v", "XTRIM s MAXLEN 0"],
        &["XTRIM s MAXLEN 0", "XSETID s 5"],
    ] {
        let e = &mut engine();
        for id in 1..=200 {
            run(e, &format!("XADD s {id} f {id}"));
        }
        run(e, "XGROUP CREATE s g 0");
        run(e, "XREADGROUP GROUP g c STREAMS s >");
        for change in changes {
            assert!(!run(e, change).starts_with('-'), "{change}");
        }
        assert_rebuilt(e);
    }
}
