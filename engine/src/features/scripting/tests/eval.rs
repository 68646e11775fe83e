//! Scripts: compared with replies recorded from Redis; and what recordings cannot cover: scripts that run for too
//! long, several connections, snapshots with functions, and malicious scripts.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::Engine;
use crate::config::Config;
use crate::face::{ConnId, Input, Now};
use crate::testing::*;

#[test]
fn replies_and_effects_match_redis() {
    compare(include_str!("../../../golden/script.txt"));
}

#[test]
fn patterns_match_as_in_redis() {
    compare(include_str!("../../../golden/patterns.txt"));
}

/// Lua's own pattern matcher recurses as deep as the pattern demands.
#[test]
fn deeply_nested_patterns_fail() {
    let mut engine = engine();
    for call in [
        "find('', p)",
        "match('', p)",
        "gsub('', p, '')",
        "gmatch('', p)()",
    ] {
        let script = format!("local p = string.rep('a*', 30000) return string.{call}");
        let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
        assert!(reply.contains("pattern too complex"), "{call}: {reply}");
    }
}

/// The garbage collector runs while a chunk is compiled, and must not free the chunk's name.
#[test]
fn chunk_name_survives_garbage_collection() {
    // (After an empty first piece the reader is called again, before a function refers to the name.)
    let script = "local n, kept = 0, {} \
        local f, e = load(function() \
            n = n + 1 \
            collectgarbage() collectgarbage() \
            for i = 1, 500 do kept[#kept + 1] = '=' .. (100000 * n + i) end \
            return n == 2 and 'x x' or nil \
        end) \
        return e";
    let mut engine = engine();
    let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
    assert!(reply.starts_with("$31 (load):1: "), "{reply}");
}

/// A small Lua state may grow tenfold between two collections. That must end when it grows by loading alone.
#[test]
fn loading_libraries_leaves_little_garbage() {
    let mut engine = engine();
    let load = |engine: &mut Engine, n: u32| {
        let code = format!("redis.register_function('f{n}', function() collectgarbage() end)");
        let request = format!("FUNCTION LOAD \"#!lua name=l{n}\\n{code}\"");
        assert!(run(engine, &request).contains(&format!(" l{n}")));
    };
    let used = |engine: &mut Engine| -> usize {
        let info = run(engine, "INFO memory");
        let (_, rest) = info.split_once("used_memory_vm_functions:").unwrap();
        rest.split_whitespace().next().unwrap().parse().unwrap()
    };
    load(&mut engine, 0);
    run(&mut engine, "FCALL f0 0");
    let mut most = 0;
    for n in 1..10_000 {
        load(&mut engine, n);
        if n % 100 == 0 {
            most = most.max(used(&mut engine));
        }
    }
    run(&mut engine, "FCALL f0 0");
    let live = used(&mut engine);
    assert!(most < live * 3 / 2, "{most} bytes for {live}");
}

/// The reply to a script without arguments.
fn evaluate(engine: &mut Engine, script: &str) -> String {
    let quoted = script.replace('\\', "\\\\").replace('"', "\\\"");
    run(engine, &format!("EVAL \"{quoted}\" 0"))
}

/// Recordings are replayed by running their scripts again, so these orders are those of all releases.
#[test]
fn tables_keep_their_order() {
    let values = "local function values(t) \
        local all = {} for _, v in pairs(t) do all[#all + 1] = v end return table.concat(all, ',') end";
    let mut engine = engine();
    for (script, order) in [
        (
            "local t = {} for i = 1, 12 do t['k' .. i] = i end t.k3 = nil t.x = 13 return values(t)",
            "12,9,8,1,2,13,10,11,6,7,4,5",
        ),
        (
            "local t = {} for _, i in ipairs({1, 2, 3, 9, 5, 4, 20, 6}) do t[i] = i end t.a = 0 return values(t)",
            "1,2,3,4,5,6,0,20,9",
        ),
        (
            "local t = {} for i = 1, 6 do t[('long'):rep(40) .. i] = i end return values(t)",
            "2,1,5,4,6,3",
        ),
        (
            r#"return values(cjson.decode([[{"to":1,"name":2,"items":3,"id":4,"price":5,"at":6}]]))"#,
            "3,1,4,6,5,2",
        ),
        (
            "return values(cmsgpack.unpack(cmsgpack.pack({to = 1, name = 2, items = 3, id = 4, [7] = 5})))",
            "3,5,1,4,2",
        ),
    ] {
        let reply = evaluate(&mut engine, &format!("{values} {script}"));
        assert_eq!(reply, format!("${} {order}", order.len()), "{script}");
    }
}

/// A table with a metatable takes the way through the sandbox's wrappers; one without takes the shortcuts.
#[test]
fn shortcuts_act_like_the_wrappers() {
    let mut engine = engine();
    for function in ["pairs", "next", "rawget", "table.insert", "table.remove"] {
        for rest in [
            "",
            ", nil",
            ", 1",
            ", 2",
            ", 9",
            ", 'a'",
            ", 'b'",
            ", 1, 'x'",
            ", {}, 1, 2",
        ] {
            let [plain, wrapped] = ["nil", "{}"].map(|metatable| {
                let script = format!(
                    "local t = setmetatable({{5, 6, a = 7}}, {metatable}) \
                    local function pack(...) return {{select('#', ...), ...}} end \
                    return {{pack(pcall(function() return pack({function}(t{rest})) end)), t}}"
                );
                evaluate(&mut engine, &script)
            });
            assert!(plain.starts_with("*2 *3 :2"), "{function}{rest}: {plain}");
            assert_eq!(plain, wrapped, "{function}{rest}");
        }
    }
}

#[test]
fn errors_of_commands_are_raised_if_the_reply_is_not_used() {
    let mut engine = engine();
    let script =
        "redis.call('set', 'k', 'v') redis.pcall('incr', 'k') redis.call('lpop', 'k') return 1";
    assert!(evaluate(&mut engine, script).starts_with("-WRONGTYPE"));
}

#[test]
fn msgpack_with_an_impossible_key_is_refused() {
    let mut engine = engine();
    let script = "return {select(2, pcall(cmsgpack.unpack, string.char(0x81, 0xC0, 1)))}";
    assert_eq!(evaluate(&mut engine, script), "*1 $18 table index is nil");
}

/// Strings that differ in a single byte have different hashes, whichever byte it is: after a collision the order of a
/// table would depend on the order of insertion.
#[test]
fn string_hash_depends_on_every_byte() {
    let script = "local met = 0 \
        for at = 1, 64 do \
            local s = string.rep('x', 63) \
            local a = s:sub(1, at - 1) .. 'a' .. s:sub(at) \
            local b = s:sub(1, at - 1) .. 'b' .. s:sub(at) \
            if next({[a] = 1, [b] = 1}) ~= next({[b] = 1, [a] = 1}) then met = met + 1 end \
        end \
        return met";
    let mut engine = engine();
    let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
    let met: u32 = reply.trim_start_matches(':').parse().unwrap();
    assert!(met < 45, "{met} of 64 pairs");
}

/// Sends a request with these words, and runs `steps` steps.
fn begin(engine: &mut Engine, conn: ConnId, now: Now, words: &[&str], steps: usize) -> String {
    let words: alloc::vec::Vec<&[u8]> = words.iter().map(|w| w.as_bytes()).collect();
    let mut request = alloc::vec::Vec::new();
    crate::resp::write_command(&mut request, &words);
    let reads = [(conn, &request[..])];
    let mut turn = engine.receive(&reads);
    for _ in 0..steps {
        if !turn.step(now) {
            break;
        }
    }
    drop(turn);
    collect(engine, conn)
}

fn busy_engine() -> (Engine, ConnId, ConnId) {
    let mut engine = engine_with(Config {
        busy_reply_threshold: 100,
        ..Config::default()
    });
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    (engine, a, b)
}

const BUSY: &str =
    "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";

#[test]
fn endless_script_causes_busy_until_killed() {
    for script in [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "while true do xpcall(function() while true do end end, function() while true do end end) end",
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        "table.sort({1, 2, 3}, function() while true do end end)",
        "return setmetatable({}, {__index = function() while true do end end}).x",
        "return string.find(string.rep('a', 60), string.rep('a*', 40) .. 'b')",
        "return string.gsub(string.rep('a', 60), string.rep('a*', 40) .. 'b', '')",
        "local t, s = {}, string.rep('a', 8000000) for i = 1, 1000 do t[i] = s end table.sort(t)",
        "local t = {} t[1], t[2] = t, t return t",
        "local t = {} t.map = {t, t} return t",
        "local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
        "local t = {} for i = 1, 99 do t = {t, t} end cjson.encode(t)",
        "cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})",
    ] {
        let (mut engine, a, b) = busy_engine();
        assert_eq!(begin(&mut engine, a, NOW, &["EVAL", script, "0"], 3), "");
        // Before the threshold, commands of other clients wait.
        let early = begin(&mut engine, b, after_ms(50), &["PING"], 3);
        assert_eq!(early, "", "{script}");
        engine.handle(after_ms(101), Input::Tick);
        assert_eq!(
            begin(&mut engine, b, after_ms(102), &["GET", "k"], 9),
            format!("{BUSY} {BUSY}")
        );
        assert_eq!(
            begin(&mut engine, b, after_ms(103), &["FUNCTION", "KILL"], 9),
            BUSY
        );
        assert_eq!(begin(&mut engine, b, after_ms(103), &["SHUTDOWN"], 9), BUSY);
        assert_eq!(
            begin(&mut engine, b, after_ms(104), &["SCRIPT", "KILL"], 9),
            "+OK"
        );
        engine.handle(after_ms(105), Input::Tick);
        let reply = collect(&mut engine, a);
        assert!(
            reply.starts_with("-ERR Script killed by user with SCRIPT KILL..."),
            "{script}: {reply}"
        );
        assert_eq!(send(&mut engine, b, after_ms(106), "GET k"), "$-1");
        assert_eq!(
            send(&mut engine, b, after_ms(106), "SCRIPT KILL"),
            "-NOTBUSY No scripts in execution right now."
        );
    }
}

#[test]
fn script_that_has_written_cannot_be_killed() {
    let (mut engine, a, b) = busy_engine();
    let script = "redis.call('set', 'k', '1') while true do end";
    assert_eq!(begin(&mut engine, a, NOW, &["EVAL", script, "0"], 3), "");
    engine.handle(after_ms(101), Input::Tick);
    let reply = begin(&mut engine, b, after_ms(102), &["SCRIPT", "KILL"], 9);
    assert!(
        reply.starts_with("-UNKILLABLE Sorry the script already executed write"),
        "{reply}"
    );
    // The client disconnects; the script continues.
    engine.handle(
        after_ms(103),
        Input::Closed {
            conn: a,
            reason: "".into(),
        },
    );
    assert_eq!(begin(&mut engine, b, after_ms(104), &["GET", "k"], 9), BUSY);
}

#[test]
fn clients_continue_after_a_long_script() {
    let (mut engine, a, b) = busy_engine();
    let script = "for i = 1, 1000000 do end return redis.call('incr', KEYS[1])";
    let words = ["EVAL", script, "1", "k"];
    assert_eq!(begin(&mut engine, a, NOW, &words, 2), "");
    assert_eq!(begin(&mut engine, b, NOW, &["GET", "k"], 1000), "$1 1");
    assert_eq!(collect(&mut engine, a), ":1");
}

#[test]
fn long_script_runs_within_a_transaction() {
    let (mut engine, a, _) = busy_engine();
    for command in [
        "MULTI",
        "SET k 1",
        "EVAL \"for i = 1, 1000000 do end return redis.call('incr', 'k')\" 0",
    ] {
        send(&mut engine, a, NOW, command);
    }
    assert_eq!(send(&mut engine, a, NOW, "EXEC"), "*2 +OK :2");
}

#[test]
fn long_script_in_a_transaction_causes_busy() {
    let (mut engine, a, b) = busy_engine();
    for command in ["MULTI", "INCR k", "EVAL \"while true do end\" 0", "INCR k"] {
        send(&mut engine, a, NOW, command);
    }
    assert_eq!(begin(&mut engine, a, NOW, &["EXEC"], 3), "");
    // Later requests of its client wait.
    assert_eq!(begin(&mut engine, a, after_ms(1), &["ECHO", "x"], 3), "");
    assert_eq!(begin(&mut engine, b, after_ms(50), &["PING"], 3), "");
    engine.handle(after_ms(101), Input::Tick);
    assert_eq!(
        begin(&mut engine, b, after_ms(102), &["GET", "k"], 9),
        format!("{BUSY} {BUSY}")
    );
    let killed = begin(&mut engine, b, after_ms(103), &["SCRIPT", "KILL"], 9);
    assert_eq!(killed, "+OK");
    let reply = wait(&mut engine, a, after_ms(104));
    assert!(
        reply.starts_with("*3 :1 -ERR Script killed by user") && reply.ends_with(" :2 $1 x"),
        "{reply}"
    );
    assert_eq!(send(&mut engine, b, after_ms(105), "GET k"), "$1 2");
    assert_eq!(send(&mut engine, a, after_ms(105), "GET k"), "$1 2");
}

#[test]
fn transaction_completes_after_its_client_disconnects() {
    let (mut engine, a, b) = busy_engine();
    engine.state.keyspace.effects.wanted = true;
    let script = "EVAL \"for i = 1, 1000000 do end return redis.call('incr', 'k')\" 0";
    for command in ["MULTI", "SET k 1", script, "SUBSCRIBE c", "INCR k"] {
        send(&mut engine, a, NOW, command);
    }
    assert_eq!(begin(&mut engine, a, NOW, &["EXEC"], 3), "");
    let reason = "".into();
    engine.handle(after_ms(1), Input::Closed { conn: a, reason });
    assert_eq!(
        begin(&mut engine, b, after_ms(2), &["GET", "k"], 1000),
        "$1 3"
    );
    assert_eq!(send(&mut engine, b, after_ms(3), "PUBLISH c x"), ":0");
    assert_eq!(send(&mut engine, b, after_ms(3), "INCR k"), ":4");
}

/// Arguments of host functions are on a stack of limited size, whose overflow would panic: no call may cause that.
#[test]
fn calls_accept_as_many_arguments_as_lua() {
    let list =
        |n: usize, what: &str| format!("local t = {{}} for i = 1, {n} do t[i] = {what} end ");
    let (strings, more) = (list(7600, "'v'"), "'x',".repeat(200));
    let wide = |call: &str| {
        format!(
            "{strings} local function f(...) return {call}({more} ...) end return f({more} unpack(t))"
        )
    };
    let mut engine = engine();
    for (script, expected) in [
        (
            list(7999, "1") + "return redis.call('rpush', 'l', unpack(t))",
            ":7999",
        ),
        (
            list(7999, "'v'") + "return redis.call('rpush', 'l', unpack(t))",
            ":15998",
        ),
        (
            wide("redis.call('sadd', 's', unpack(t)) and redis.pcall"),
            "-ERR Unknown Redis command",
        ),
        (
            list(3, "'v'") + "return redis.call('rpush', 'l', unpack(t, 2, 3))",
            ":16000",
        ),
        (
            list(8000, "1") + "return redis.call('rpush', 'l', unpack(t))",
            "-ERR user_script:1: too many results to unpack",
        ),
        (
            list(7999, "1") + "return #{unpack(t, 1)}",
            "-ERR user_script:1: too many results to unpack",
        ),
        (
            "return unpack({}, -2147483648, 2147483647)".into(),
            "-ERR user_script:1: too many results to unpack",
        ),
        (
            "return unpack({}, 0, 2147483647)".into(),
            "-ERR user_script:1: too many results to unpack",
        ),
        ("return {unpack({1, 2, 3}, '2')}".into(), "*2 :2 :3"),
        (
            "return unpack(1)".into(),
            "-ERR user_script:1: bad argument #1 to \\'unpack\\' (table expected, got number)",
        ),
        (
            wide("cmsgpack.pack"),
            "-ERR user_script:1: bad argument #0 to \\'pack\\' (Too many arguments for MessagePack pack.)",
        ),
        (
            wide("cjson.new().encode"),
            "-ERR user_script:1: too many arguments",
        ),
        (wide("bit.band"), "-ERR user_script:1: too many arguments"),
        (wide("string.rep"), "-ERR user_script:1: too many arguments"),
        (
            wide("math.random"),
            "-ERR user_script:1: too many arguments",
        ),
        (
            wide("redis.sha1hex"),
            "-ERR user_script:1: too many arguments",
        ),
        (wide("string.format"), "$1 x"),
    ] {
        let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
        let shown = script.replace(&more, "…");
        assert!(reply.starts_with(expected), "{shown}: {reply}");
    }
    // The line of a tail call is still known.
    let reply = run(&mut engine, "EVAL \"return redis.call('nosuch')\" 0");
    assert!(reply.ends_with("on @user_script:1."), "{reply}");
}

#[test]
fn chunk_names_end_at_nul() {
    let mut engine = engine();
    let reply = run(
        &mut engine,
        "EVAL \"return {loadstring('x', '=a\\\\0b')}\" 0",
    );
    assert_eq!(reply, "*0");
    let reply = run(
        &mut engine,
        "EVAL \"local f, why = loadstring('x', '=a\\\\0b') return why\" 0",
    );
    assert_eq!(reply, "$30 a:1: \\'=\\' expected near \\'<eof>\\'");
}

#[test]
fn debug_reload_replaces_existing_libraries_or_fails() {
    let mut engine = engine_with(Config {
        enable_debug_command: crate::config::ProtectedAction::Yes,
        ..Config::default()
    });
    let load = |answer: u8| {
        format!(
            "FUNCTION LOAD REPLACE \"#!lua name=lib\\nredis.register_function('f', function() return {answer} end)\""
        )
    };
    run(&mut engine, &load(1));
    assert_eq!(
        run(&mut engine, "DEBUG RELOAD NOFLUSH"),
        "-ERR Error trying to load the RDB dump"
    );
    assert_eq!(run(&mut engine, "FCALL f 0"), ":1");
    assert_eq!(run(&mut engine, "DEBUG RELOAD NOFLUSH MERGE"), "+OK");
    assert_eq!(run(&mut engine, "FCALL f 0"), ":1");
    assert_eq!(run(&mut engine, "DEBUG RELOAD"), "+OK");
    assert_eq!(run(&mut engine, "FCALL f 0"), ":1");
    assert!(run(&mut engine, "FUNCTION STATS").contains("$15 libraries_count :1"));
}

/// Malicious scripts are stopped.
///
/// Seen in Redis: several faults in Lua and its libraries let scripts break out, or crash the server.
#[test]
fn malicious_scripts_are_stopped() {
    let mut engine = engine();
    for (script, expected) in [
        (
            "local function f() return 1 + f() end return f()",
            "-ERR user_script:1: stack overflow",
        ),
        (
            "local function f() return pcall(f) end return tostring(f())",
            "$4 true",
        ),
        (
            "local function f() while true do pcall(f) end end f()",
            "-ERR C stack overflow",
        ),
        (
            "local t = setmetatable({}, {}) getmetatable(t).__index = function(t, k) return t[k + 1] end return t[1]",
            "-ERR user_script:1: C stack overflow",
        ),
        ("return string.rep('x', 2^40)", "-ERR not enough memory"),
        ("return string.rep('', 2^31)", "$0"),
        ("table.insert({}, -2^31, 'x') return 1", ":1"),
        (
            "local a = unpack({}, 1, 1e8) return a",
            "-ERR user_script:1: too many results to unpack",
        ),
        (
            "return cmsgpack.unpack(string.rep('\\\\145', 100000))",
            "-ERR user_script:1: stack overflow",
        ),
        (
            "cjson.decode_max_depth(100000) return cjson.decode(string.rep('[', 100000))",
            "-ERR user_script:1: Found too many nested",
        ),
        (
            "cjson.encode_max_depth(100000) local t = {} local x = t for i = 1, 50000 do x[1] = {} x = x[1] end return cjson.encode(t)",
            "-ERR user_script:1: Cannot serialise, excessive nesting",
        ),
        ("return loadstring(string.dump(function() end))", "$-1"),
        ("return load(function() return '\\\\27' end)", "$-1"),
        (
            "getmetatable('').__index = nil",
            "-ERR user_script:1: Attempt to modify a readonly table",
        ),
        (
            "table.insert(redis, 1)",
            "-ERR Attempt to modify a readonly table",
        ),
        (
            "return newproxy",
            "-ERR user_script:1: Script attempted to access nonexistent global variable \\'newproxy\\'",
        ),
    ] {
        let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
        assert!(reply.starts_with(expected), "{script}: {reply}");
    }
    // The output of a table that contains itself is cut off.
    let reply = run(&mut engine, "EVAL \"local a = {} a[1] = a return a\" 0");
    assert!(reply.ends_with("-ERR reached lua stack limit"));
    assert_eq!(
        run(&mut engine, "EVAL \"return {KEYS, ARGV}\" 1 k a"),
        "*2 *1 $1 k *1 $1 a"
    );
}

#[test]
fn errors_in_script_replies_are_counted() {
    // How often each counts in INFO errorstats of Redis 7.0.15, and under which code.
    for (script, counted, failed) in [
        (
            "return {redis.status_reply('x'), redis.error_reply('y')}",
            "errorstat_ERR:count=1",
            1,
        ),
        (
            "return {{err='MY x'}, redis.pcall('get'), {err='MY y'}}",
            "errorstat_ERR:count=1 errorstat_MY:count=2",
            2,
        ),
        (
            "return redis.acl_check_cmd('xyz')",
            "errorstat_ERR:count=1",
            1,
        ),
        ("return {err='a\\r\\nb'}", "errorstat_a:count=1", 1),
        ("return redis.pcall('get')", "errorstat_ERR:count=1", 1),
    ] {
        let mut engine = engine();
        let a = join(&mut engine, 1);
        begin(&mut engine, a, NOW, &["EVAL", script, "0"], 9);
        let stats = run(&mut engine, "INFO errorstats");
        assert!(
            stats.ends_with(&format!("# Errorstats {counted}")),
            "{script}: {stats}"
        );
        let stats = run(&mut engine, "INFO commandstats");
        let failed = format!("failed_calls={failed}");
        let eval = stats.split("cmdstat_eval:").nth(1).unwrap();
        assert!(eval.contains(&failed), "{script}: {stats}");
    }
}

#[test]
fn scripts_can_measure_their_time() {
    let (mut engine, a, _) = busy_engine();
    let script = "local start = os.clock() return string.format('%.3f', os.clock() - start)";
    assert_eq!(begin(&mut engine, a, NOW, &["EVAL", script, "0"], 1), "");
    engine.handle(after_ms(10), Input::Tick);
    engine.handle(after_ms(40), Input::Tick);
    assert_eq!(collect(&mut engine, a), "$5 0.030");
    // In a transaction the clock works, too.
    let transaction = format!("MULTI\r\nEVAL \"{script}\" 0\r\nEXEC\r\n");
    let reply = send_raw(&mut engine, a, transaction.as_bytes());
    assert_eq!(reply, "+OK +QUEUED *1 $5 0.000");
}

#[test]
fn blocking_commands_do_not_wait_in_scripts() {
    let mut engine = engine();
    run(&mut engine, "XGROUP CREATE s g $ MKSTREAM");
    for (command, expected) in [
        ("'blpop', 'k', 0", "$-1"),
        ("'blmove', 'k', 'l', 'left', 'right', 0", "$-1"),
        ("'bzpopmin', 'k', 0", "$-1"),
        ("'xread', 'block', 0, 'streams', 's', '$'", "$-1"),
        (
            "'xreadgroup', 'group', 'g', 'c', 'block', 0, 'streams', 's', '>'",
            "$-1",
        ),
        ("'wait', 1, 0", ":0"),
    ] {
        let reply = run(
            &mut engine,
            &format!("EVAL \"return redis.call({command})\" 0"),
        );
        assert_eq!(reply, expected, "{command}");
    }
}

#[test]
fn errors_without_a_text_are_unknown() {
    let reply = run(&mut engine(), "EVAL \"error({})\" 0");
    assert!(reply.starts_with("-ERR unknown error script: "), "{reply}");
}

/// `server`, Valkey's name for `redis`, also exists while a library is loaded.
#[test]
fn server_is_another_name_for_redis() {
    let mut engine = engine();
    for (script, expected) in [
        ("return tostring(server == redis)", "$4 true"),
        ("return server.call('incr', 'n')", ":1"),
        ("return server.SERVER_NAME", "$5 redis"),
        ("return server.SERVER_VERSION == redis.REDIS_VERSION", ":1"),
        ("return server.VALKEY_VERSION_NUM", ":590336"),
    ] {
        let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
        assert_eq!(reply, expected, "{script}");
    }
    let library =
        "#!lua name=lib\\nserver.register_function('f', function() return server.REPL_ALL end)";
    assert_eq!(
        run(&mut engine, &format!("FUNCTION LOAD \"{library}\"")),
        "$3 lib"
    );
    assert_eq!(run(&mut engine, "FCALL f 0"), ":3");
}

#[test]
fn least_recently_used_eval_scripts_are_evicted() {
    let mut e = engine();
    let loaded = run(&mut e, "SCRIPT LOAD \"return 'loaded'\"");
    let loaded = loaded.split(' ').next_back().unwrap().to_string();
    let exists = |e: &mut Engine, n: u32| {
        let sha = crate::script::sha1hex(format!("return {n}").as_bytes());
        let sha = core::str::from_utf8(&sha).unwrap().to_string();
        run(e, &format!("SCRIPT EXISTS {sha}")) == "*1 :1"
    };
    for n in 0..500 {
        assert_eq!(
            run(&mut e, &format!("EVAL \"return {n}\" 0")),
            format!(":{n}")
        );
    }
    let bytes = e.state.scripts.cache.bytes();
    // The first script is used again, and SCRIPT LOAD keeps another one.
    run(&mut e, "EVAL \"return 0\" 0");
    run(&mut e, "SCRIPT LOAD \"return 1\"");
    for n in 500..600 {
        run(&mut e, &format!("EVAL \"return {n}\" 0"));
    }
    let forgotten = (0..600).filter(|&n| !exists(&mut e, n));
    assert_eq!(forgotten.collect::<Vec<_>>(), (2..101).collect::<Vec<_>>());
    assert_eq!(e.state.scripts.cache.len(), 502);
    assert!(e.state.scripts.cache.bytes() < bytes + 1000);
    assert!(run(&mut e, "INFO stats").contains("evicted_scripts:99"));
    assert_eq!(run(&mut e, &format!("EVALSHA {loaded} 0")), "$6 loaded");
    // An evicted script can be sent again.
    assert_eq!(run(&mut e, "EVAL \"return 50\" 0"), ":50");
    run(&mut e, "SCRIPT FLUSH");
    assert!(!exists(&mut e, 599));
    assert_eq!(run(&mut e, "EVAL \"return 599\" 0"), ":599");
}

/// Each of these scripts has too few instructions for a slice, and would keep everybody waiting until its end.
#[test]
fn long_strings_and_large_tables_count_as_instructions() {
    let long = "1".repeat(400_000);
    for work in [
        "s:lower()",
        "local _ = s .. i",
        "local _ = s < s",
        "local _ = s + 1",
        "tonumber(s)",
        "pcall(bit.bnot, s)",
        "pcall(math.randomseed, s)",
        "pcall(redis.setresp, s)",
        "pcall(struct.pack, 'd', s)",
        "s:find('x', 1, true)",
        "('x'):find(s)",
        "('x'):match(s)",
        "('x'):gsub(s, '')",
        "('x'):gmatch(s)()",
        "if i == 1 then ('x'):rep(500):gsub('(y*)', ('%1'):rep(10000)) end",
        "loadstring(s)",
        "redis.sha1hex(s)",
        "redis.log(redis.LOG_WARNING, s)",
        "pcall(cjson.decode, s)",
        "redis.pcall('unknown', s)",
        "collectgarbage()",
        "table.insert(t, 1, 0)",
        "table.maxn(t)",
        "coroutine.wrap(function() for j = 1, 9000 do end end)()",
        "if i == 1 then s:rep(20):lower() end",
    ] {
        let script = format!(
            "local s = ARGV[1] local t = {{s:byte(1, 7000)}} for i = 1, 300 do {work} end return 1"
        );
        let (mut engine, a, b) = busy_engine();
        assert_eq!(
            begin(&mut engine, a, NOW, &["EVAL", &script, "0", &long], 3),
            "",
            "{work}"
        );
        engine.handle(after_ms(101), Input::Tick);
        assert_eq!(
            begin(&mut engine, b, after_ms(102), &["SCRIPT", "KILL"], 3),
            "+OK",
            "{work}"
        );
        engine.handle(after_ms(103), Input::Tick);
        let reply = collect(&mut engine, a);
        assert!(reply.starts_with("-ERR Script killed"), "{work}: {reply}");
    }
}

/// Two engines that exist at the same time have their objects at different addresses.
#[test]
fn scripts_do_not_depend_on_addresses() {
    let script = "local t, order = {}, {tostring({})} \
        for i = 1, 50 do t[{}] = i t[function() return i end] = -i end \
        for _, i in pairs(t) do order[#order + 1] = i end \
        return order";
    let mut engines = [engine(), engine()];
    for _ in 0..300 {
        for command in [&format!("EVAL \"{script}\" 0"), "INFO memory"] {
            let [one, other] = engines.each_mut().map(|engine| run(engine, command));
            assert!(!one.starts_with('-'), "{one}");
            assert_eq!(one, other);
        }
    }
}

/// A call needs a stack slot for each argument, each result and each level of nesting.
#[test]
fn library_calls_hold_many_values_at_once() {
    let mut engine = engine();
    for (call, results) in [
        (
            "cmsgpack.unpack(c(144):rep(6999) .. c(145):rep(1900) .. c(0))",
            ":7000",
        ),
        (
            "struct.unpack(('c'):rep(6900), ('x'):rep(6900), 1, unpack(t))",
            "-ERR out of Lua stack",
        ),
    ] {
        let script = format!(
            "local c, t = string.char, {{}} for i = 1, 3000 do t[i] = '' end return select('#', {call})"
        );
        let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
        assert!(reply.starts_with(results), "{call}: {reply}");
    }
}

/// Nothing could catch an error on these stacks: that of `mlua`'s references, and that of a suspended coroutine.
#[test]
fn stacks_that_must_grow_at_the_memory_limit_do_not_end_the_process() {
    let script = "local t, kept, n = {}, {}, 0 \
        for i = 1, 3900 do t[i], kept[i] = '', false end \
        local co, big = coroutine.wrap(function() end), ('x'):rep(2^24) \
        local pieces = {big, big:sub(1, 2^20), big:sub(1, 2^16), big:sub(1, 2^12)} \
        local function add(s) n = n + 1 kept[n] = s .. n end \
        local function fill_and_call(...) \
            collectgarbage() pcall(select, '#', ...) \
            for _, s in ipairs(pieces) do while pcall(add, s) do end end \
            local resumed = pcall(co, ...) \
            pcall(cmsgpack.pack, ...) \
            return resumed and 1 or 0 \
        end \
        return fill_and_call(unpack(t))";
    let mut engine = engine();
    let reply = run(&mut engine, &format!("EVAL \"{script}\" 0"));
    assert!(
        reply == ":0" || reply.contains("not enough memory"),
        "{reply}"
    );
    assert_eq!(
        run(&mut engine, "EVAL \"return #('x'):rep(9000)\" 0"),
        ":9000"
    );
}

#[test]
fn library_that_registers_functions_without_end_times_out() {
    let mut engine = engine();
    let library = "#!lua name=many\\nfor i = 1, 1e9 do redis.register_function('a_long_name_for_number_' .. i, function() end) end";
    let reply = run(&mut engine, &format!("FUNCTION LOAD \"{library}\""));
    assert!(reply.contains("FUNCTION LOAD timeout"), "{reply}");
    assert_eq!(run(&mut engine, "FUNCTION LIST"), "*0");
}
