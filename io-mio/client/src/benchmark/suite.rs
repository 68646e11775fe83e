//! Which tests run: those of `redis-benchmark`, with its commands, keys and titles, or the user's command.

use super::error::Error;
use super::options::{Options, PIPELINE_MAX_BYTES};
use super::pipeline::Batch;
use crate::resp;
use reprise_tls::words;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;

/// A request that is sent many times.
#[derive(Clone)]
pub(crate) struct Test {
    /// The test's name in the results.
    pub title: Vec<u8>,
    /// The request as it is sent, with its placeholders.
    pub batch: Batch,
    /// What the report calls its payload.
    pub payload_bytes: usize,
}

/// The tests of a run.
pub(crate) enum Suite {
    /// The command on the command line.
    Command(Test),
    /// A choice of the built-in tests.
    BuiltIn(Vec<&'static BuiltIn>, Arguments),
}

/// A row of [`BUILT_IN`].
pub(crate) struct BuiltIn {
    title: &'static str,
    /// What selects it in `-t`.
    names: &'static [&'static str],
    command: Command,
}

/// The words of a command are separated by spaces; [`Arguments`] fills in `{tag}`, `VALUE` and `SCORE`.
enum Command {
    Inline(&'static str),
    Words(&'static str),
    /// A name, arguments that follow it, and how often they do.
    Repeated(&'static str, &'static str, usize),
}

/// What the options change in the built-in commands.
pub(crate) struct Arguments {
    value_bytes: usize,
    cluster: bool,
    random: bool,
    /// The state of the generator of values, which goes on from pass to pass.
    generator: u32,
}

impl Suite {
    /// Chooses the tests, reads the argument of `-x`, and checks that no pipeline is too large.
    pub(crate) fn new(options: &Options) -> Result<Suite, Error> {
        let suite = match options.command.is_empty() {
            true => Suite::BuiltIn(select(options.tests.as_deref())?, Arguments::new(options)),
            false => Suite::Command(own_command(options)?),
        };
        let pipeline = options.load.pipeline as usize;
        if suite.longest_request().saturating_mul(pipeline) > PIPELINE_MAX_BYTES {
            return Err(Error::Input(format!(
                "A pipeline would be larger than {} GiB; send smaller values, or fewer at a time",
                PIPELINE_MAX_BYTES >> 30
            )));
        }
        Ok(suite)
    }

    /// Each test once. A request is built when its turn comes, because it may be large.
    pub(crate) fn next_pass(&mut self) -> Box<dyn Iterator<Item = Test> + '_> {
        match self {
            Suite::Command(test) => Box::new(std::iter::once(test.clone())),
            Suite::BuiltIn(tests, arguments) => {
                let value = arguments.next_value();
                Box::new(tests.iter().map(move |test| Test {
                    title: test.title.into(),
                    batch: Batch::single(test.command.encode(arguments, &value)),
                    payload_bytes: value.len(),
                }))
            }
        }
    }

    /// The length of the longest request, without the digits of the values' lengths.
    fn longest_request(&self) -> usize {
        match self {
            Suite::Command(test) => test.batch.bytes.len(),
            Suite::BuiltIn(tests, arguments) => {
                let len = |command: &Command| {
                    let values = command.line().matches("VALUE").count();
                    let all_values = values.saturating_mul(arguments.value_bytes);
                    all_values.saturating_add(command.encode(arguments, b"").len())
                };
                let lens = tests.iter().map(|test| len(&test.command));
                lens.max().unwrap_or(0)
            }
        }
    }
}

impl Command {
    fn line(&self) -> String {
        match *self {
            Command::Inline(line) | Command::Words(line) => line.into(),
            Command::Repeated(name, words, times) => {
                format!("{name}{}", format!(" {words}").repeat(times))
            }
        }
    }

    fn encode(&self, arguments: &Arguments, value: &[u8]) -> Vec<u8> {
        if let Command::Inline(line) = self {
            return format!("{line}\r\n").into();
        }
        let tag = if arguments.cluster { ":{tag}" } else { "" };
        let line = self.line().replace("{tag}", tag);
        let words = line.split(' ').map(|word| match word {
            "VALUE" => value,
            "SCORE" if arguments.random => b"__rand_int__",
            "SCORE" => b"0",
            _ => word.as_bytes(),
        });
        let mut request = Vec::new();
        resp::encode(&mut request, &words.collect::<Vec<_>>());
        request
    }
}

impl Arguments {
    fn new(options: &Options) -> Arguments {
        Arguments {
            value_bytes: options.value_bytes.max(1) as usize,
            cluster: options.session.cluster,
            random: options.keyspace.is_some(),
            generator: 1234,
        }
    }

    /// A value with the bytes that redis-benchmark sends, so that they compress as well: six bits each from the C standard's
    /// `rand`.
    fn next_value(&mut self) -> Vec<u8> {
        let next = |_| {
            self.generator = (self.generator.wrapping_mul(1_103_515_245)).wrapping_add(12_345);
            b'0' + (self.generator >> 16) as u8 % 64
        };
        (0..self.value_bytes).map(next).collect()
    }
}

/// The tests that a list names, in the order of the table.
fn select(list: Option<&str>) -> Result<Vec<&'static BuiltIn>, Error> {
    let Some(list) = list.map(str::to_ascii_lowercase) else {
        // redis-benchmark lacks this one.
        return Ok(BUILT_IN
            .iter()
            .filter(|test| test.names != ["mget"])
            .collect());
    };
    let names: Vec<&str> = list.split(',').filter(|name| !name.is_empty()).collect();
    let exists = |name: &&str| BUILT_IN.iter().any(|test| test.names.contains(name));
    let unknown = names.iter().copied().find(|name| !exists(name));
    if let Some(name) = unknown.or(names.is_empty().then_some("")) {
        return Err(Error::Input(format!(
            "There is no test \"{name}\"; --help lists the tests"
        )));
    }
    let is_named = |test: &&BuiltIn| test.names.iter().any(|name| names.contains(name));
    Ok(BUILT_IN.iter().filter(is_named).collect())
}

fn own_command(options: &Options) -> Result<Test, Error> {
    let mut args: Vec<&[u8]> = options.command.iter().map(|arg| arg.as_bytes()).collect();
    let title = args.join(&b' ');
    let mut input = Vec::new();
    if options.stdin_argument {
        // Input that is cut off here makes the request too large, and is refused.
        let mut stdin = io::stdin().take(PIPELINE_MAX_BYTES as u64);
        stdin.read_to_end(&mut input).map_err(|error| {
            Error::Input(format!("Error reading standard input: {}", words(&error)))
        })?;
        args.push(&input);
    }
    let mut request = Vec::new();
    resp::encode(&mut request, &args);
    Ok(Test {
        title,
        payload_bytes: request.len(),
        batch: Batch::single(request),
    })
}

const fn test(title: &'static str, names: &'static [&'static str], command: Command) -> BuiltIn {
    BuiltIn {
        title,
        names,
        command,
    }
}

#[rustfmt::skip]
static BUILT_IN: &[BuiltIn] = {
    use Command::{Inline, Repeated, Words};
    const ANY_LRANGE: &[&str] = &["lrange", "lrange_100", "lrange_300", "lrange_500", "lrange_600"];
    &[
        test("PING_INLINE", &["ping", "ping_inline"], Inline("PING")),
        test("PING_MBULK", &["ping", "ping_mbulk"], Words("PING")),
        test("SET", &["set"], Words("SET key{tag}:__rand_int__ VALUE")),
        test("GET", &["get"], Words("GET key{tag}:__rand_int__")),
        test("INCR", &["incr"], Words("INCR counter{tag}:__rand_int__")),
        test("LPUSH", &["lpush"], Words("LPUSH mylist{tag} VALUE")),
        test("RPUSH", &["rpush"], Words("RPUSH mylist{tag} VALUE")),
        test("LPOP", &["lpop"], Words("LPOP mylist{tag}")),
        test("RPOP", &["rpop"], Words("RPOP mylist{tag}")),
        test("SADD", &["sadd"], Words("SADD myset{tag} element:__rand_int__")),
        test("HSET", &["hset"], Words("HSET myhash{tag} element:__rand_int__ VALUE")),
        test("SPOP", &["spop"], Words("SPOP myset{tag}")),
        test("ZADD", &["zadd"], Words("ZADD myzset{tag} SCORE element:__rand_int__")),
        test("ZPOPMIN", &["zpopmin"], Words("ZPOPMIN myzset{tag}")),
        test("LPUSH (needed to benchmark LRANGE)", ANY_LRANGE, Words("LPUSH mylist{tag} VALUE")),
        test("LRANGE_100 (first 100 elements)", &["lrange", "lrange_100"], Words("LRANGE mylist{tag} 0 99")),
        test("LRANGE_300 (first 300 elements)", &["lrange", "lrange_300"], Words("LRANGE mylist{tag} 0 299")),
        test("LRANGE_500 (first 500 elements)", &["lrange", "lrange_500"], Words("LRANGE mylist{tag} 0 499")),
        test("LRANGE_600 (first 600 elements)", &["lrange", "lrange_600"], Words("LRANGE mylist{tag} 0 599")),
        test("MSET (10 keys)", &["mset"], Repeated("MSET", "key{tag}:__rand_int__ VALUE", 10)),
        test("MGET (10 keys)", &["mget"], Repeated("MGET", "key{tag}:__rand_int__", 10)),
        test("XADD", &["xadd"], Words("XADD mystream{tag} * myfield VALUE")),
    ]
};

#[cfg(test)]
mod tests {
    use super::super::options::tests::parse;
    use super::*;

    fn tests(line: &str) -> Vec<Test> {
        Suite::new(&parse(line)).unwrap().next_pass().collect()
    }

    #[test]
    fn tests_run_in_the_order_of_the_table_with_what_they_need() {
        let titles = tests("-t LRANGE_300,get,").into_iter();
        let titles: Vec<_> = titles.map(|test| test.title[..3].to_vec()).collect();
        assert_eq!(titles, [b"GET", b"LPU", b"LRA"]);
    }

    #[test]
    fn keys_have_a_tag_only_in_a_cluster() {
        let request = |line| String::from_utf8(tests(line).remove(0).batch.bytes).unwrap();
        assert!(request("-t set").ends_with("\nkey:__rand_int__\r\n$3\r\nVXK\r\n"));
        assert!(request("-t set --cluster").contains("\nkey:{tag}:__rand_int__\r"));
    }

    #[test]
    fn the_help_names_every_test() {
        let help = super::super::command().render_help().to_string();
        for name in BUILT_IN.iter().flat_map(|test| test.names) {
            assert!(help.contains(name), "{name}");
        }
    }
}
