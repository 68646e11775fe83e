//! To use or change an index takes the matching right to all its prefixes.

use super::{assert_refused, plain, shared_server, talk};

const USES: &[&str] = &[
    "FT.SEARCH foreign *",
    "FT.SEARCH alias *",
    "FT.SEARCH mixed *",
    "FT.AGGREGATE foreign *",
    "FT.PROFILE foreign SEARCH QUERY sec*",
    "FT.INFO foreign",
    "FT.EXPLAIN foreign a",
    "FT.SYNDUMP foreign",
    "FT.ALIASLIST foreign",
    "FT.SPELLCHECK foreign secrel",
    "FT.SPELLCHECK own secrel TERMS INCLUDE sec:words",
    "FT.DICTDUMP sec:words",
];

const CHANGES: &[&str] = &[
    "FT.CREATE x TEMPORARY 1 SCHEMA t TEXT",
    "FT.CREATE x PREFIX 1 sec: FILTER @pin==4242 SCHEMA t TEXT",
    "FT._CREATEIFNX x PREFIX 2 app: ap SCHEMA t TEXT",
    "FT.ALTER foreign SCHEMA ADD t2 NUMERIC",
    "FT.SYNUPDATE alias group secret other",
    "FT.ALIASADD x foreign",
    "FT.ALIASUPDATE alias own",
    "FT.ALIASDEL alias",
    "FT.DROPINDEX foreign",
    "FT.DROP mixed",
    "FT.DICTDEL sec:words secret",
    "FT._SYNC NEXT 0-0 FT.DROPINDEX foreign",
];

#[test]
fn a_foreign_index_is_neither_used_nor_changed() {
    let node = &mut shared_server("", "~app:* +@all");
    assert_refused(node, USES);
    assert_refused(node, CHANGES);
    talk(
        node,
        "FT._LIST => own
         EVAL \"return redis.pcall('FT.DROPINDEX', 'foreign')\" 0 => -NOPERM…
         MULTI
         FT.SEARCH foreign *
         EXEC => -NOPERM…",
    );
    let log = plain(&node.send(1, "ACL LOG 1"));
    assert!(
        log.contains("reason key context multi object foreign username app"),
        "{log}"
    );
}

#[test]
fn a_dry_run_applies_the_rule_on_indexes() {
    let node = &mut shared_server("", "~app:* +@all");
    for line in USES
        .iter()
        .chain(CHANGES)
        .filter(|it| !it.contains("_SYNC"))
    {
        let reply = node.run(&alloc::format!("ACL DRYRUN app {line}"));
        assert!(reply.contains("to access the keys of"), "{line}: {reply}");
    }
    talk(
        node,
        "ACL DRYRUN app FT.SEARCH own * => OK
         ACL DRYRUN app FT.CREATE x PREFIX 1 app:d SCHEMA t TEXT => OK
         ACL DRYRUN default FT.DROPINDEX foreign => OK",
    );
}

#[test]
fn who_may_read_its_keys_uses_an_index_and_does_not_change_it() {
    let node = &mut shared_server("", "%R~* ~app:* +@all");
    for line in USES {
        assert!(!node.run(line).starts_with('-'), "{line}");
    }
    assert_refused(node, CHANGES);
}

#[test]
fn a_user_does_all_with_an_index_of_its_own_keys() {
    talk(
        &mut shared_server("", "~app:* +@read +@write"),
        "FT.CREATE x PREFIX 1 app:d SCHEMA t TEXT => OK
         FT.ALTER x SCHEMA ADD pin NUMERIC => OK
         FT.SYNUPDATE x group mine ours => OK
         FT.ALIASADD y own => OK
         FT.ALIASUPDATE y x => OK
         FT.SEARCH y ours NOCONTENT => 1 app:doc
         FT.DICTADD app:words mint => 1
         FT.SPELLCHECK x minx TERMS INCLUDE app:words => …mint…
         FT.DROPINDEX x DD => OK
         EXISTS app:doc => 0",
    );
}
