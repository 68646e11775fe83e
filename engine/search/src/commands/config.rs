//! FT.CONFIG: the directives `search-…` by the names of the module's arguments. The engine executes SET.

use alloc::vec::Vec;

use reprise_base::config::BuiltInModule;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_value::glob::glob_match;

use crate::words::quoting;

/// `FT.CONFIG GET|HELP option`. <https://redis.io/commands/ft.config-get/>
pub fn config(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let helps = is(args[1], "HELP");
    if !helps && !is(args[1], "GET") {
        return Err(quoting("No such configuration action: ", args[1], ""));
    }
    let [_, _, pattern] = args else {
        return Err(CommandError::SYNTAX);
    };
    let module = BuiltInModule::at(b"search").expect("it is built in");
    let matches = |(name, _): &(&str, &str)| glob_match(pattern, name.as_bytes(), true);
    let options = Vec::from_iter(module.arguments().filter(matches));
    match d.out.resp3 {
        true => d.out.map(options.len()),
        false => d.out.array(options.len()),
    }
    for (name, directive) in options {
        let (_, value) = d.config.get(&[directive.as_bytes()]).remove(0);
        if !d.out.resp3 {
            d.out.array(if helps { 5 } else { 2 });
        }
        d.out.simple(name);
        if helps {
            if d.out.resp3 {
                d.out.map(2);
            }
            d.out.simple("Description");
            d.out.simple(&alloc::format!("The directive {directive}"));
            d.out.simple("Value");
        }
        d.out.bulk(match &value[..] {
            b"yes" => b"true",
            b"no" => b"false",
            value => value,
        });
    }
    Ok(())
}
