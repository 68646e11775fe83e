//! Each command and flag needs the rights of what it reads and writes.

use super::binary::{self, APPEND, DELETE, DENIED, INCREMENT, SET, counter, request};
use super::{Client, both};
use reprise_tests::server::subject_is_oracle;
use reprise_tests::subject;

/// A request, rules that are not enough for it, and those that it needs besides.
const CASES: &[(&str, &str, &str)] = &[
    ("cas k 0 0 1 5|x|", "+set ~k", "+get"),
    ("cas k 0 0 1 5|x|", "+@all %W~k", "%R~k"),
    ("ms k 1 C5|x|", "+@all %W~k", "%R~k"),
    ("ms k 1 C5 I|x|", "+set ~k", "+get"),
    ("ms k 1 C5 MA|x|", "+append ~k", "+get"),
    ("ms k 1 MA N9|x|", "+append ~k", "+expire"),
    ("ms k 1 MP E9|x|", "+append ~k", "+set"),
    ("md k C5|", "+del ~k", "+mget"),
    ("md k I T0|", "+del +expire ~k", "+persist"),
    ("md k I T9|", "+del +persist ~k", "+expire"),
    ("md k I T9|", "+del ~k", "+getex"),
    ("md k I E9|", "+del ~k", "+set"),
    ("md k x|", "+del ~k", "+set"),
    ("ma k C5|", "+incr ~k", "+get"),
    ("ma k t|", "+incr ~k", "+ttl"),
    ("ma k T0|", "+incr ~k", "+persist"),
    ("ma k N9 MD|", "+decr ~k", "+expire"),
    ("ma k E9|", "+incr ~k", "+set"),
    ("ma k v|", "+@all %W~k", "%R~k"),
    ("incr k 0|", "+@all %W~k", "%R~k"),
    ("gat 0 k|", "+@all %W~k", "%R~k"),
    ("mg k t|", "+get ~k", "+pttl"),
    ("mg k R9|", "+get ~k", "+ttl"),
    ("mg k l|", "+get ~k", "+object|idletime"),
    ("mg k T9|", "+get ~k", "+getex"),
    ("mg k N9|", "+getset ~k", "+expire"),
    ("mg k N0 T0|", "+getset ~k", "+persist"),
    ("me k|", "+get +ttl ~k", "+object"),
    ("stats settings|", "+info", "+config|get"),
    ("stats cachedump 1 0|", "+get +ttl ~k", "+scan"),
    ("lru_crawler mgdump all|", "+scan ~k", "+get"),
    ("lru_crawler metadump all|", "+scan +get +object ~k", "+ttl"),
];

#[test]
fn flags_need_the_rights_of_what_they_do() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject());
    let mut admin = server.conn();
    admin.ok("ACL SETUSER u on >pw");
    admin.ok("CONFIG SET requirepass secret");
    let mut client = Client::connect(port);
    assert_eq!(client.ask("set login 0 0 4|u pw|"), "STORED|");
    let mut wrong = Vec::new();
    for (request, too_few, more) in CASES {
        admin.ok("SET k 41 EXAT 4000000000");
        admin.ok(&format!("ACL SETUSER u -@all resetkeys {too_few}"));
        let refused = client.ask(request);
        let is_unchanged = admin.ok("GET k").text() == "41"
            && admin.ok("EXPIRETIME k").int() == Some(4_000_000_000);
        admin.ok(&format!("ACL SETUSER u {more}"));
        let allowed = client.ask(request);
        if !refused.starts_with("CLIENT_ERROR NOPERM") || !is_unchanged || allowed.contains("ERROR")
        {
            wrong.push((request, refused, allowed));
        }
    }
    assert_eq!(wrong, []);

    admin.ok("ACL SETUSER u -@all resetkeys +set +del +append %W~k");
    let plain_writes = "ms k 1 T9 F1 E5|x|ms k 1 MA|y|md k I|md k T0|";
    assert_eq!(client.ask(plain_writes), "HD|HD|HD|HD|");

    admin.ok("MSET k 1 other 2 written 3");
    admin.ok("ACL SETUSER u +@all ~k %W~written");
    assert_eq!(client.ask("lru_crawler mgdump all|"), "mg k|EN|");
}

#[test]
fn so_do_the_fields_of_a_binary_request() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject());
    server.ok("ACL SETUSER u on >pw +set +append +del +incr ~k");
    server.ok("SET k 41");
    let mut client = Client::connect(port);
    let version = client.call(&binary::get("k")).cas;
    client.call(&binary::login("u", "pw"));
    for denied in [
        request(SET, &[0; 8], "k", b"1", version),
        request(APPEND, &[], "k", b"1", version),
        request(DELETE, &[], "k", b"", version),
        request(INCREMENT, &counter(1, 0, 0), "k", b"", version),
        request(INCREMENT, &counter(1, 0, 9), "k", b"", 0),
    ] {
        assert_eq!(client.call(&denied).status, DENIED, "{denied:?}");
    }
    let allowed = request(INCREMENT, &counter(1, 0, 0), "k", b"", 0);
    assert_eq!(client.call(&allowed).rest, 42u64.to_be_bytes());
}
