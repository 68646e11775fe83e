//! The table compared with answers of a real Redis; CONFIG SET, files and rewriting.

use super::*;
use crate::file::{AfterLine, CommandLine, Loader, lines};
use crate::rewrite::rewrite;
use alloc::format;
use alloc::string::{String, ToString};
use proptest::prelude::*;

fn load(text: &str) -> Result<Config, file::FileError> {
    let mut loader = Loader::default();
    for (number, line) in lines(text.as_bytes()) {
        assert_eq!(loader.line(number, line)?, AfterLine::Next);
    }
    loader.finish()
}

/// Loads a main file whose `include` lines all load the same text.
fn load_including(main: &str, included: &str) -> Result<Config, file::FileError> {
    let mut loader = Loader::default();
    for (number, line) in lines(main.as_bytes()) {
        if let AfterLine::Include(_) = loader.line(number, line)? {
            loader.begin_include();
            for (number, line) in lines(included.as_bytes()) {
                assert_eq!(loader.line(number, line)?, AfterLine::Next);
            }
            loader.end_include();
        }
    }
    loader.finish()
}

fn show(config: &Config, name: &str) -> String {
    let found = config.get(&[name.as_bytes()]);
    String::from_utf8(found.into_iter().next().expect("a known directive").1).unwrap()
}

fn set(config: &mut Config, name: &str, value: &str) -> Result<Vec<&'static str>, String> {
    config
        .set_many(&[(name.as_bytes(), value.as_bytes())], Access::default())
        .map_err(|e| String::from_utf8(e.reply()).unwrap().replace("ERR ", ""))
}

#[test]
fn names_and_defaults_equal_redis_8_8() {
    let golden: Vec<String> = include_str!("golden/defaults.txt")
        .lines()
        .filter(|l| !l.starts_with('#'))
        .map(String::from)
        .collect();
    // Reprise defragments by default, and begins earlier. Its replicas outlive a full disk.
    let like_redis = Config {
        replica_ignore_disk_write_errors: false,
        activedefrag: false,
        active_defrag_ignore_bytes: 100 << 20,
        ..Config::default()
    };
    let mut ours: Vec<String> = like_redis
        .get(&[b"*"])
        .into_iter()
        .map(|(name, value)| {
            [name, value]
                .map(|b| String::from_utf8(b).unwrap())
                .join(" ")
                .trim_end()
                .to_string()
        })
        .filter(|line| !line.starts_with("dir"))
        .collect();
    ours.sort();
    let missing: Vec<_> = golden.iter().filter(|l| !ours.contains(l)).collect();
    let extra: Vec<_> = ours.iter().filter(|l| !golden.contains(l)).collect();
    assert!(
        missing.is_empty() && extra.is_empty(),
        "missing {missing:?}, extra {extra:?}"
    );
    assert_eq!(ours.len(), golden.len());
}

#[test]
fn every_default_and_bound_is_valid() {
    for (i, directive) in table::DIRECTIVES.iter().enumerate() {
        for other in &table::DIRECTIVES[..i] {
            assert!(![other.name, other.alias].contains(&directive.name));
            assert!(directive.alias.is_empty() || directive.alias != other.alias);
        }
        // Each row accepts its own default and shows it unchanged.
        let mut config = Config::default();
        let default = directive.value(&config);
        if directive.name == "dir" || directive.name == "replicaof" {
            continue;
        }
        let words: Vec<&[u8]> = if directive.has(MULTI) {
            default.split(|&b| b == b' ').collect()
        } else {
            Vec::from([&default[..]])
        };
        directive
            .set(&mut config, &words, Origin::Replace)
            .unwrap_or_else(|e| panic!("{}: {e}", directive.name));
        assert_eq!(directive.value(&config), default, "{}", directive.name);
        // Both bounds fit the field's type.
        for end in [directive.rule.min, directive.rule.max] {
            if end != i128::MIN && end != i128::MAX {
                let mut text = match directive.rule.unit {
                    values::setting::Unit::Octal => format!("{end:o}"),
                    _ => end.to_string(),
                };
                if let (values::setting::Unit::MemoryOrPercent, true) =
                    (directive.rule.unit, end < 0)
                {
                    text = format!("{}%", -end);
                }
                // In Redis plain numbers are 64-bit signed, whatever their type.
                directive
                    .set(&mut config, &[text.as_bytes()], Origin::Replace)
                    .unwrap_or_else(|e| panic!("{} {text}: {e}", directive.name));
            }
        }
    }
}

#[test]
fn invalid_values_give_the_errors_of_redis() {
    let set_error = |name: &str, value: &str| set(&mut Config::default(), name, value).unwrap_err();
    let refused = |name: &str, reason: &str| {
        format!("CONFIG SET failed (possibly related to argument '{name}') - {reason}")
    };
    for (name, value, reason) in [
        ("maxmemory", "-1", "argument must be a memory value"),
        ("maxmemory", "1xx", "argument must be a memory value"),
        (
            "maxmemory-clients",
            "101%",
            "percentage argument must be less or equal to 100",
        ),
        (
            "maxmemory-clients",
            "-5",
            "argument must be a memory or percent value",
        ),
        (
            "maxclients",
            "0",
            "argument must be between 1 and 4294967295 inclusive",
        ),
        ("hz", "7.5", "argument couldn't be parsed into an integer"),
        (
            "loglevel",
            "x",
            "argument(s) must be one of the following: debug, verbose, notice, warning, nothing",
        ),
        (
            "repl-diskless-load",
            "x",
            "argument(s) must be one of the following: disabled, on-empty-db, swapdb, flushdb",
        ),
        (
            "hash-max-listpack-value",
            "99999999999999999999",
            "argument must be between 0 and 9223372036854775807 inclusive",
        ),
        ("daemonize", "yes", "can't set immutable config"),
        ("unixsocketperm", "7", "can't set immutable config"),
        (
            "timeout",
            "99999999999",
            "argument must be between 0 and 2147483647 inclusive",
        ),
        ("dir", "/", "can't set protected config"),
        ("dbfilename", "x", "can't set protected config"),
        (
            "appendfsync",
            "x",
            "argument(s) must be one of the following: everysec, always, no",
        ),
        (
            "oom-score-adj",
            "x",
            "argument(s) must be one of the following: no, yes, relative, absolute",
        ),
        ("save", "5", "Invalid save parameters"),
        ("save", "0 5", "Invalid save parameters"),
        ("save", "5 -1", "Invalid save parameters"),
        (
            "client-output-buffer-limit",
            "x",
            "Wrong number of arguments in buffer limit configuration.",
        ),
        (
            "client-output-buffer-limit",
            "master 1 2 3",
            "Invalid client class specified in buffer limit configuration.",
        ),
        (
            "client-output-buffer-limit",
            "slave 1gb 2mb x",
            "Error in hard, soft or soft_seconds setting in buffer limit configuration.",
        ),
        (
            "notify-keyspace-events",
            "q",
            "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.",
        ),
        (
            "latency-tracking-info-percentiles",
            "101",
            "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]",
        ),
        (
            "latency-tracking-info-percentiles",
            "x",
            "Invalid latency-tracking-info-percentiles parameters",
        ),
        (
            "shutdown-on-sigint",
            "foo",
            "argument(s) must be one of the following: default, save, nosave, now, force",
        ),
        (
            "shutdown-on-sigint",
            "save nosave",
            "shutdown options SAVE and NOSAVE can't be used simultaneously",
        ),
        (
            "proc-title-template",
            "{x}",
            "template format is invalid or contains unknown variables",
        ),
        (
            "cluster-announce-hostname",
            "a_b",
            "Hostnames may only contain alphanumeric characters, hyphens or dots",
        ),
        (
            "list-max-listpack-size",
            "99999999999",
            "argument must be between -2147483648 and 2147483647 inclusive",
        ),
        ("oom-score-adj-values", "1 2", "wrong number of arguments"),
        (
            "oom-score-adj-values",
            "1 2 3000",
            "Invalid oom-score-adj-values, elements must be between -2000 and 2000.",
        ),
    ] {
        assert_eq!(
            set_error(name, value),
            refused(name, reason),
            "{name} {value}"
        );
    }
    // The error names the alias as written.
    assert_eq!(
        set_error("slave-read-only", "maybe"),
        refused("slave-read-only", "argument must be 'yes' or 'no'")
    );
    assert_eq!(
        set_error("slaveof", "a 1"),
        refused("slaveof", "can't set immutable config")
    );
    assert_eq!(
        set_error("bogus", "1"),
        "Unknown option or number of arguments for CONFIG SET - 'bogus'"
    );
}

#[test]
fn config_set_changes_all_or_nothing() {
    let mut config = Config::default();
    let pairs: [(&[u8], &[u8]); 2] = [(b"timeout", b"5"), (b"hz", b"x")];
    assert!(config.set_many(&pairs, Access::default()).is_err());
    assert_eq!(config, Config::default());
    let twice: [(&[u8], &[u8]); 2] = [(b"min-slaves-max-lag", b"5"), (b"MIN-slaves-max-lag", b"5")];
    assert_eq!(
        config
            .set_many(&twice, Access::default())
            .unwrap_err()
            .reply(),
        b"ERR CONFIG SET failed (possibly related to argument 'MIN-slaves-max-lag') - duplicate parameter"
    );
    let both: [(&[u8], &[u8]); 2] = [
        (b"min-slaves-max-lag", b"5"),
        (b"min-replicas-max-lag", b"6"),
    ];
    assert_eq!(
        config.set_many(&both, Access::default()),
        Ok(Vec::from(["min-replicas-max-lag"]))
    );
    assert_eq!(config.min_replicas_max_lag, 6);
    let pairs: [(&[u8], &[u8]); 3] = [(b"SLAVE-priority", b"7"), (b"hz", b"0"), (b"timeout", b"0")];
    assert_eq!(
        config.set_many(&pairs, Access::default()),
        Ok(Vec::from(["replica-priority", "hz"]))
    );
    assert_eq!((config.replica_priority, config.hz), (7, 1));
    let loading = Access {
        loading: true,
        ..Access::default()
    };
    assert_eq!(
        config.set_many(&[(b"repl-diskless-load", b"swapdb")], loading),
        Err(ConfigError::Loading)
    );
    let protected = Access {
        protected: true,
        ..Access::default()
    };
    assert_eq!(
        config.set_many(&[(b"dbfilename", b"x.rdb")], protected),
        Ok(Vec::from(["dbfilename"]))
    );
}

#[test]
fn values_are_formatted_like_redis() {
    let mut config = Config::default();
    for (name, value, shown) in [
        ("maxmemory", "5mb", "5242880"),
        ("maxmemory-clients", "5%", "5%"),
        ("maxmemory-clients", "1k", "1000"),
        ("save", "", ""),
        ("save", "1 2 3 4", "1 2 3 4"),
        ("latency-tracking-info-percentiles", "1.5000 99", "1.5 99"),
        ("latency-tracking-info-percentiles", "", ""),
        ("shutdown-on-sigint", "force now", "now force"),
        ("oom-score-adj", "relative", "yes"),
        (
            "client-output-buffer-limit",
            "slave 1k 2kb 3",
            "normal 0 0 0 slave 1000 2048 3 pubsub 33554432 8388608 60",
        ),
        ("bind", "127.0.0.1 -::1", "127.0.0.1 -::1"),
        (
            "cluster-allowed-peers",
            "10.0.0.0/8 ::1/128",
            "10.0.0.0/8 ::1",
        ),
        ("requirepass", "s e c", "s e c"),
        (
            "repl-diskless-load",
            "flush-before-load",
            "flush-before-load",
        ),
        ("repl-backlog-size", "1k", "16384"),
        ("watchdog-period", "5", "200"),
    ] {
        set(&mut config, name, value).unwrap_or_else(|e| panic!("{e}"));
        assert_eq!(show(&config, name), shown, "{name} {value}");
    }
}

#[test]
fn config_get_matches_names_and_patterns() {
    let config = Config::default();
    let names = |patterns: &[&[u8]]| -> Vec<String> {
        config
            .get(patterns)
            .into_iter()
            .map(|(name, _)| String::from_utf8(name).unwrap())
            .collect()
    };
    assert_eq!(
        names(&[b"*zip*list-VALUE"]),
        ["hash-max-ziplist-value", "zset-max-ziplist-value"]
    );
    assert_eq!(names(&[b"PORT", b"port", b"port", b"po[q-s]t"]), ["PORT"]);
    assert_eq!(names(&[b"key-load-*"]), [] as [&str; 0]);
    assert_eq!(names(&[b"key-load-delay", b"nothing"]), ["key-load-delay"]);
    // Directives unknown to Redis 8.0 are found by name but not listed with others.
    assert_eq!(names(&[b"metrics*"]), ["metrics-port", "metrics-bind"]);
    assert_eq!(names(&[b"*primaryauth"]), ["primaryauth"]);
    assert!(!names(&[b"m*"]).contains(&"metrics-port".to_string()));
    assert_eq!(names(&[b"*_cpulist"]).len(), 4);
    assert_eq!(names(&[b"log-*"]), ["log-format", "log-timestamp-format"]);
}

#[test]
fn directives_for_the_lag_of_a_migration_are_accepted_without_effect() {
    let text = "cluster-slot-migration-handoff-max-lag-bytes 5mb\nslot-migration-max-failover-repl-bytes -1\n";
    assert_eq!(load(text).unwrap().idle().count(), 2);
}

#[test]
fn tuning_of_newer_servers_is_reported_and_protection_is_never_ignored() {
    let config =
        load("repl-compression-max-latency 3\nforkless-policy prefer-forkless\nrepl-throttling-enabled no")
            .unwrap();
    let reported: Vec<_> = config.idle().map(|(name, _)| name).collect();
    assert_eq!(
        reported,
        ["forkless-policy", "repl-compression-max-latency"]
    );
    assert!(load("repl-compression lz4").is_ok());
    assert!(
        load("cluster-bus-port-protected-mode yes")
            .unwrap()
            .cluster_require_tls
    );
    let config = load("priority-subnets \"10.0.0.0/8, ::1\"").unwrap();
    assert_eq!(show(&config, "priority-subnets"), "10.0.0.0/8 ::1");
    for line in [
        "repl-compression 23",
        "backupdirname ..",
        "preload-file /a.rdb",
        "preload-file aof:/a/../b.aof",
        "group a:1,b:1,c:1\npreload-file rdb:/a.rdb",
        "repl-throttling-enabled yes",
        "tls-expected-peer-name 10.0.0.1",
    ] {
        assert!(load(line).is_err(), "{line}");
    }
}

#[test]
fn configuration_files_are_parsed() {
    let config = load(
        "# a comment\n\n  port 7001 #port\r\nsave 10 1\nsave \"20 2 30 3\"\nrequirepass #x\nuser a on ~#1f\nbind 127.0.0.1 ::1 # both\n\
         SLAVE-read-only no\nrename-command config \"\"\nlua-replicate-commands yes\nhz 1000\nunixsocketperm 700\nmaxmemory 1gb\n",
    )
    .unwrap();
    assert_eq!(config.port, 7001);
    assert_eq!(show(&config, "save"), "10 1 20 2 30 3");
    assert_eq!(config.requirepass, b"#x");
    assert_eq!(
        config.users,
        [[b"a".to_vec(), b"on".to_vec(), b"~#1f".to_vec()]]
    );
    assert_eq!(config.bind.0, ["127.0.0.1", "::1"]);
    assert!(!config.replica_read_only);
    assert_eq!(
        config.renamed_commands,
        [(b"config".to_vec(), b"".to_vec())]
    );
    assert_eq!(
        (config.hz, config.unixsocketperm, config.maxmemory),
        (500, 0o700, 1 << 30)
    );
    assert_eq!(show(&load("save \"\"").unwrap(), "save"), "");
}

#[test]
fn file_errors_name_the_line() {
    let error = |text: &str| load(text).unwrap_err().to_string();
    let head = format!(
        "\n*** FATAL CONFIG FILE ERROR (Reprise {}) ***\n",
        env!("CARGO_PKG_VERSION")
    );
    let line = "Reading the configuration file, at line 2\n>>> 'foo bar'\n\
                Bad directive or wrong number of arguments\n";
    assert_eq!(error("port 1\n foo bar \n"), [&head, line].concat());
    for (text, reason) in [
        ("port", "wrong number of arguments"),
        ("port 1 2", "wrong number of arguments"),
        ("port x", "argument couldn't be parsed into an integer"),
        ("port \"1", "Unbalanced quotes in configuration line"),
        (
            "port 70000",
            "argument must be between 0 and 65535 inclusive",
        ),
        ("replicaof a", "wrong number of arguments"),
        ("replicaof a 99999", "Invalid master port"),
        (
            "sentinel monitor a b c",
            "sentinel directive while not in sentinel mode",
        ),
        (
            "loadmodule /usr/lib/redisbloom/redisgears.so",
            "Reprise cannot load modules: only JSON, Bloom filters and the other sketches, time series, search and \
             vector sets are built in. Without this line it starts, without the module's commands",
        ),
        ("loadmodule rejson.so A 1", "The module has no argument 'A'"),
        (
            "loadmodule redisbloom.so ERROR_RATE",
            "The module's argument 'ERROR_RATE' needs a value",
        ),
        (
            "loadmodule redistimeseries.so ENCODING zip",
            "Invalid encoding: zip",
        ),
        (
            "apendonly yes",
            "Bad directive or wrong number of arguments: did you mean 'appendonly'?",
        ),
        ("include", "Bad directive or wrong number of arguments"),
    ] {
        assert_eq!(load(text).unwrap_err().reason, reason, "{text}");
    }
    assert_eq!(
        error("cluster-enabled yes\nreplicaof a 1"),
        head + "replicaof directive not allowed in cluster mode\n"
    );
    assert_eq!(
        Loader::default().line(1, b"include /etc/*.conf"),
        Ok(AfterLine::Include("/etc/*.conf".into()))
    );
}

#[test]
fn command_line_options_are_parsed() {
    let parse = |args: &[&str]| {
        let parsed = CommandLine::parse(&args.iter().map(|a| a.as_bytes()).collect::<Vec<_>>());
        (
            parsed.file,
            parsed.stdin,
            String::from_utf8(parsed.options).unwrap(),
        )
    };
    let file = Some("x.conf".to_string());
    assert_eq!(parse(&[]), (None, false, String::new()));
    assert_eq!(parse(&["x.conf", "-"]), (file.clone(), true, String::new()));
    assert_eq!(
        parse(&["-", "--port", "1"]),
        (None, true, "port \"1\" ".into())
    );
    assert_eq!(
        parse(&["x.conf", "--port", "1", "--bind", "a", "b"]),
        (file, false, "port \"1\" \nbind \"a\" \"b\" ".into())
    );
    // Values with dashes, name and value in one argument, and empty save points.
    assert_eq!(
        parse(&["--requirepass", "--x", "--port", "1"]).2,
        "requirepass \"--x\" \nport \"1\" "
    );
    assert_eq!(
        parse(&["--port 6380", "--hz", "3"]).2,
        "port 6380 \nhz \"3\" "
    );
    assert_eq!(
        parse(&["--save", "--port", "1"]).2,
        "save \"\"\nport \"1\" "
    );
    assert_eq!(
        parse(&["--port", "1", "--save"]).2,
        "port \"1\" \nsave \"\""
    );
    assert_eq!(parse(&["--save", ""]).2, "save \"\" ");
    assert_eq!(
        load(&parse(&["--save", "60 1", "--save", "70", "2"]).2)
            .unwrap()
            .save
            .0
            .len(),
        2
    );
}

/// Every accepted value survives a round trip through the file; only secrets may contain arbitrary bytes.
#[test]
fn accepted_values_survive_a_rewrite() {
    let nasty = [
        "a\nport 1",
        "a\r\nb",
        "a b",
        "a\"b",
        "a'b",
        "a,b",
        "a\\",
        "#a",
        "a\x0c",
        "a\u{2028}b",
        "a\x1b[1m",
        "a\0",
    ];
    let mut taken = 0;
    for directive in table::DIRECTIVES {
        for text in nasty {
            let mut config = Config::default();
            if directive.replace(&mut config, text.as_bytes()).is_err() {
                continue;
            }
            taken += 1;
            let value = String::from_utf8(directive.value(&config)).unwrap();
            let is_secret = directive.is_sensitive();
            assert!(
                is_secret || reprise_base::resp::is_one_line(&value),
                "{directive:?} {text:?}"
            );
            let file = rewrite(b"", &config, None, false);
            let again = load(core::str::from_utf8(&file).unwrap()).unwrap();
            assert!(directive.is_same(&again, &config), "{directive:?} {text:?}");
        }
    }
    assert!(taken > 100, "{taken}");
    for name in ["cluster-announce-ip", "replica-announce-ip", "bind"] {
        for text in ["a\nb", "a\"b", "a,b"] {
            assert!(
                set(&mut Config::default(), name, text).is_err(),
                "{name} {text}"
            );
        }
        assert!(set(&mut Config::default(), name, "fe80::1%eth0").is_ok());
    }
    assert!(set(&mut Config::default(), "cluster-announce-ip", "a b").is_err());
}

#[test]
fn user_lines_with_quotes_survive_a_rewrite() {
    let words = ["a\"b", "on", "~it's", "~\\*", "(+get", "~\"x)"];
    let user = [&["user"], &words[..]].concat().join(" ");
    let file = rewrite(b"", &Config::default(), Some(&[user.into_bytes()]), false);
    let config = load(core::str::from_utf8(&file).unwrap()).unwrap();
    let words: Vec<Vec<u8>> = words.iter().map(|word| word.as_bytes().to_vec()).collect();
    assert_eq!(config.users, [words]);
}

#[test]
fn rewrite_keeps_comments_and_order() {
    let old = "# mine\nport 7001\n\n\n# two\nslave-read-only yes\nsave 900 1\nsave 300 10\ninclude x.conf\nnonsense 1\n\
               tcp-keepalive 60\nuser old on\nunixsocket /tmp/s\n";
    let mut config = load(&old.replace("include x.conf\nnonsense 1\n", "")).unwrap();
    set(&mut config, "port", "7002").unwrap();
    set(&mut config, "save", "900 1").unwrap();
    set(&mut config, "tcp-keepalive", "300").unwrap();
    set(&mut config, "maxmemory", "100mb").unwrap();
    set(&mut config, "client-output-buffer-limit", "normal 1gb 0 0").unwrap();
    set(&mut config, "requirepass", "a\"b").unwrap();
    config.unixsocket.clear();
    let users = [b"user default on nopass".to_vec()];
    let new = String::from_utf8(rewrite(old.as_bytes(), &config, Some(&users), false)).unwrap();
    assert_eq!(
        new,
        "# mine\nport 7002\n\n# two\nreplica-read-only yes\nsave 900 1\n\ninclude x.conf\n# ??? nonsense 1\n\
         tcp-keepalive 300\nuser default on nopass\n\n# Generated by CONFIG REWRITE\n\
         client-output-buffer-limit normal 1gb 0 0\nrequirepass \"a\\\"b\"\nmaxmemory 100mb\n\
         latency-tracking-info-percentiles 50 99 99.9\n"
    );
    // A second rewrite changes nothing but trailing blank lines.
    let again = String::from_utf8(rewrite(new.as_bytes(), &config, Some(&users), false)).unwrap();
    assert_eq!(again.trim_end(), new.trim_end());
}

#[test]
fn rewrite_overrides_included_files_only_when_values_change() {
    let included = "save 10 1\nmaxmemory 1gb\nrequirepass x\nhz 20\nbind 127.0.0.1\nuser a on\n";
    let main = "maxmemory 2gb\nport 7001\ninclude part.conf\nhz 30\n";
    let rewritten = |config: &Config, old: &str| {
        String::from_utf8(rewrite(old.as_bytes(), config, None, false)).unwrap()
    };
    let mut config = load_including(main, included).unwrap();
    let mut text = rewritten(&config, main);
    for name in ["save", "requirepass", "bind", "user"] {
        assert!(!text.contains(name), "{name}:\n{text}");
    }
    for (name, value) in [
        ("hz", "10"),
        ("maxmemory", "0"),
        ("requirepass", ""),
        ("save", "20 2"),
        ("save", ""),
        ("save", "10 1 20 2"),
        ("bind", "* -::*"),
        ("maxmemory", "1gb"),
        ("port", "7002"),
    ] {
        set(&mut config, name, value).unwrap();
        text = rewritten(&config, &text);
        let again = load_including(&text, included).unwrap();
        assert_eq!(
            again.get(&[b"*"]),
            config.get(&[b"*"]),
            "{name} {value}\n{text}"
        );
    }
}

#[test]
fn a_file_may_redeclare_users_of_included_files() {
    let config = load_including("include x\nuser a on +get\n", "user a on\nuser b on\n").unwrap();
    let words: Vec<_> = (config.users.iter()).map(|words| words.concat()).collect();
    assert_eq!(words, [b"bon".to_vec(), b"aon+get".to_vec()]);
    for (main, included) in [
        ("user a on\nuser a on\n", ""),
        ("include x\n", "user a on\nuser a on\n"),
        ("user a on\ninclude x\n", "user a on\n"),
    ] {
        let error = load_including(main, included).unwrap_err();
        assert!(error.reason.contains("Duplicate user found"), "{main}");
    }
}

#[test]
fn the_addresses_of_a_group_are_separated_by_arguments_spaces_or_commas() {
    for words in [
        &["a:1", "b:2", "[::1]:3"][..],
        &["a:1 b:2 [::1]:3"],
        &["a:1,b:2,[::1]:3"],
        &["a:1, b:2, [::1]:3"],
        &["a:1,b:2,", "[::1]:3"],
    ] {
        let args = [&["--group"], words, &["--port", "7001"]].concat();
        let args: Vec<&[u8]> = args.iter().map(|arg| arg.as_bytes()).collect();
        let options = String::from_utf8(CommandLine::parse(&args).options).unwrap();
        let mut config = load(&options).unwrap();
        assert_eq!(show(&config, "group"), "a:1 b:2 [::1]:3", "{words:?}");
        assert_eq!(config.port, 7001);
        assert_eq!(set(&mut config, "group", &words.join(" ")), Ok(Vec::new()));
    }
    for name in ["", "two words", "a\nb"] {
        assert!(set(&mut Config::default(), "group-name", name).is_err());
    }
}

#[test]
fn a_rewrite_keeps_how_a_member_syncs_and_names_no_primary() {
    for (main, included) in [
        ("", "group a:1 b:1\n"),
        ("group a:1 b:1\nreplicaof a 1\n", ""),
        ("group a:1 b:1\n", "appendfsync no\n"),
    ] {
        let mut text = format!("{main}include part.conf\n");
        let mut config = load_including(&text, included).unwrap();
        config.replicaof = ReplicaOf(Some(("b".into(), 1)));
        for policy in ["everysec", "always", "no", "everysec"] {
            set(&mut config, "appendfsync", policy).unwrap();
            text = String::from_utf8(rewrite(text.as_bytes(), &config, None, false)).unwrap();
            let again = load_including(&text, included).unwrap();
            assert_eq!(show(&again, "appendfsync"), policy, "{text}");
            assert_eq!(
                (again.group, again.replicaof.0),
                (config.group.clone(), None)
            );
            // Whoever takes `group` out of the file still has the data.
            assert!(text.contains("appendonly yes\n"), "{text}");
        }
    }
}

/// A random directive with a random value, which CONFIG SET may refuse.
fn any_assignment() -> impl Strategy<Value = (String, String)> {
    let value = prop_oneof![
        Just("yes".to_string()),
        Just("no".to_string()),
        Just(String::new()),
        Just("default".to_string()),
        (0u32..4000).prop_map(|n| n.to_string()),
        (0u32..2000).prop_map(|n| format!("{n}mb")),
        (1u32..2000, 0u32..9).prop_map(|(a, b)| format!("{a} {b}")),
        "[AKEg$lmn]{0,5}",
        "[ -~]{0,12}",
    ];
    (0..table::DIRECTIVES.len(), value)
        .prop_map(|(i, value)| (table::DIRECTIVES[i].name.to_string(), value))
}

proptest! {
    #[test]
    fn a_rewritten_file_loads_as_the_same_configuration(pairs in proptest::collection::vec(any_assignment(), 0..60)) {
        let mut config = Config::default();
        let access = Access { protected: true, loading: false };
        for (name, value) in &pairs {
            let _ = config.set_many(&[(name.as_bytes(), value.as_bytes())], access);
        }
        let text = rewrite(b"", &config, None, false);
        let loaded = load(core::str::from_utf8(&text).unwrap());
        prop_assert_eq!(loaded.map(|c| c.get(&[b"*"])), Ok(config.get(&[b"*"])));
        let twice = rewrite(&text, &config, None, false);
        prop_assert_eq!(twice, [&text[..], &b"\n"[..usize::from(!text.is_empty())]].concat());
    }

    #[test]
    fn no_line_makes_the_loader_panic(line in "(port|save|bind|user|include|client-output-buffer-limit|dir|hz)?[ -~\\t\u{0}]{0,40}") {
        let mut loader = Loader::default();
        let _ = loader.line(1, line.as_bytes());
    }

    #[test]
    fn no_value_makes_config_set_panic((name, _) in any_assignment(), value: Vec<u8>) {
        let _ = Config::default().set_many(&[(name.as_bytes(), &value)], Access { protected: true, loading: false });
    }
}

#[test]
fn arguments_of_built_in_modules_are_directives_that_lines_override() {
    let text = "bf-initial-size 7\n\
        loadmodule ./modules/redisbloom/redisbloom.so initial_size 8 ERROR_RATE 0.1\n\
        loadmodule /opt/redistimeseries.Linux-x86_64.so RETENTION_POLICY 5 DUPLICATE_POLICY LAST # old\n\
        loadmodule /usr/lib/valkey/libjson.so\n\
        ts-retention-policy 6\n";
    let mut config = load(text).unwrap();
    for (name, value) in [
        ("bf-initial-size", "7"),
        ("bf-error-rate", "0.1"),
        ("ts-retention-policy", "6"),
        ("ts-duplicate-policy", "last"),
    ] {
        assert_eq!(show(&config, name), value);
    }
    let search = load("loadmodule /lib//redisearch.so TIMEOUT 5 NOGC MAXSEARCHRESULTS -1").unwrap();
    assert_eq!((search.search_timeout, search.search_no_gc), (5, true));
    assert_eq!(search.search_max_search_results, 1 << 31);

    // The default needs a line now.
    set(&mut config, "bf-error-rate", "0.01").unwrap();
    let rewritten = String::from_utf8(rewrite(text.as_bytes(), &config, None, false)).unwrap();
    assert_eq!(load(&rewritten).unwrap(), config, "{rewritten}");
}
