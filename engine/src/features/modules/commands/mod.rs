//! MODULE. The modules are the registered ones, which are compiled in: none is loaded or unloaded.

pub(crate) mod query;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::data_type::Format;

use crate::client::limits::is_local;
use crate::config::{Access, BuiltInModule, Config};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::Server;
use crate::face::LogLevel;
use crate::features::config::commands as config;
use crate::features::settings::commands::{Change, finish};
use crate::features::settings::state::Reply;
use crate::registry::{self, MODULES, Module};
use crate::resp::Output;
use crate::value::glob::glob_match;
use reprise_base::info::Fields;
use reprise_base::info_fields;

/// The modules that MODULE LIST shows: those that are modules in Redis, too. A type with its own RDB type is in Redis's core.
fn listed() -> impl Iterator<Item = &'static Module> {
    let is_module = |format| matches!(format, Format::Module { .. });
    let modules = MODULES.iter().copied();
    modules.filter(move |module| {
        module.across_keys.definitions.is_some()
            || module.types.iter().any(|it| is_module(it.info.format))
    })
}

/// The module with this name, in any case.
pub(crate) fn named(name: &[u8]) -> Option<&'static Module> {
    listed().find(|module| module.name.as_bytes().eq_ignore_ascii_case(name))
}

/// Redis's modules have its version, with two digits for each part; but that of vector sets has its own.
fn version(module: &Module) -> i64 {
    let parts = crate::REDIS_VERSION.split('.').flat_map(str::parse::<i64>);
    match module.name {
        "vectorset" => 1,
        _ => parts.fold(0, |version, part| 100 * version + part),
    }
}

/// `MODULE LIST`. <https://redis.io/commands/module-list/>
pub(crate) fn list(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_list(&mut s.session.out);
    Ok(())
}

/// The reply of MODULE LIST, which HELLO has, too.
pub(crate) fn write_list(out: &mut Output) {
    out.array(listed().count());
    for module in listed() {
        out.map(4);
        out.bulk(b"name");
        out.bulk(module.name.as_bytes());
        out.bulk(b"ver");
        out.int(version(module));
        out.bulk(b"path");
        out.bulk(b"");
        out.bulk(b"args");
        out.array(0);
    }
}

/// Appends the fields of INFO's section `modules`.
pub(crate) fn info(out: &mut Fields) {
    for module in listed() {
        let record = info_fields!(
            "name": module.name;
            "ver": version(module);
            "api": 1;
            "filters": 0;
            "usedby": "[]";
            "using": "[]";
            "options": "[handle-io-errors]";
        );
        out.add("module", record);
    }
}

/// Checks whether `enable-module-command` allows the command.
fn allowed(s: &Server<'_>) -> Outcome {
    if s.state
        .config
        .enable_module_command
        .allows(is_local(&s.session.peer))
    {
        return Ok(());
    }
    Err(CommandError::fixed(
        "ERR MODULE command not allowed. If the enable-module-command option is set to \"local\", you can run it from \
         a local connection, otherwise you need to set this option in the configuration file, and then restart the \
         server.",
    ))
}

/// `MODULE LOAD path [arg …]` and `MODULE LOADEX path [CONFIG name value …] [ARGS arg …]`.
/// <https://redis.io/commands/module-load/>
pub(crate) fn load(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    allowed(s)?;
    if args[1].eq_ignore_ascii_case(b"load") {
        return configure(s, args[2], Vec::new(), &args[3..]);
    }
    let (mut settings, mut rest) = (Vec::new(), &args[3..]);
    while let [word, name, value, after @ ..] = rest
        && word.eq_ignore_ascii_case(b"config")
    {
        settings.push((*name, *value));
        rest = after;
    }
    match rest {
        [] => configure(s, args[2], settings, &[]),
        [word, rest @ ..] if word.eq_ignore_ascii_case(b"args") => {
            configure(s, args[2], settings, rest)
        }
        _ => Err(failed(
            s,
            args[2],
            "only CONFIG name value and ARGS may follow the path",
        )),
    }
}

/// Sets the directives of the built-in module at `path`. Its settings go before its arguments.
fn configure<'a>(
    s: &mut Server<'_>,
    path: &[u8],
    mut settings: Vec<(&'a [u8], &'a [u8])>,
    arguments: &'a [&'a [u8]],
) -> Outcome {
    let module = BuiltInModule::at(path).map_err(|why| failed(s, path, &why))?;
    if !settings.iter().all(|(name, _)| module.has_directive(name)) {
        return Err(failed(s, path, "CONFIG names a directive that it has not"));
    }
    let directives = module.directives(arguments);
    for (name, value) in directives.map_err(|why| failed(s, path, &why))? {
        if !(settings.iter()).any(|(set, _)| set.eq_ignore_ascii_case(name.as_bytes())) {
            settings.push((name.as_bytes(), value));
        }
    }
    let changed = s.state.config.set_many(&settings, Access::default());
    let changed = changed.map_err(|why| failed(s, path, &String::from_utf8_lossy(&why.reply())))?;
    config::apply_changes(s.state, Some(&mut *s.session), changed, None);
    s.session.out.ok();
    Ok(())
}

/// The handler of a module's own command for its directives, such as FT.CONFIG.
pub(crate) fn configure_by_command(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (_, command) = s.state.index.find_original(args[0]).expect("it is running");
    let (module, own) = registry::find_command(command.name).expect("it is a module's");
    let module = BuiltInModule::at(module.name.as_bytes()).expect("it has directives");
    if !args[1].eq_ignore_ascii_case(b"set") {
        (own.handler)(&mut s.state.data(s.session, s.now, None), args)?;
        let helps = args[1].eq_ignore_ascii_case(b"help");
        reply_arguments(module, &s.state.config, args[2], helps, &mut s.session.out);
        return Ok(());
    }
    let directives = module.directives(&args[2..]);
    let directives =
        directives.map_err(|why| CommandError::text(format!("Invalid option: {why}")))?;
    let settings = Vec::from_iter(
        directives
            .iter()
            .map(|(name, value)| (name.as_bytes(), *value)),
    );
    let for_group = Change::of_directives(s, &settings)?;
    let changed = s.state.config.set_many(&settings, Access::default());
    let changed = changed.map_err(|why| CommandError::text(why.reply()))?;
    config::apply_changes(s.state, Some(&mut *s.session), changed, None);
    finish(s, for_group, Reply::Ok);
    Ok(())
}

/// Replies the arguments of a module that match a pattern, each with the value of its directive.
fn reply_arguments(
    module: &BuiltInModule,
    config: &Config,
    pattern: &[u8],
    helps: bool,
    out: &mut Output,
) {
    let matches = |(name, _): &(&str, &str)| glob_match(pattern, name.as_bytes(), true);
    let options = Vec::from_iter(module.arguments().filter(matches));
    match out.resp3 {
        true => out.map(options.len()),
        false => out.array(options.len()),
    }
    for (name, directive) in options {
        let (_, value) = config.get(&[directive.as_bytes()]).remove(0);
        if !out.resp3 {
            out.array(if helps { 5 } else { 2 });
        }
        out.simple(name);
        if helps {
            if out.resp3 {
                out.map(2);
            }
            out.simple("Description");
            out.simple(&format!("The directive {directive}"));
            out.simple("Value");
        }
        out.bulk(match &value[..] {
            b"yes" => b"true",
            b"no" => b"false",
            value => value,
        });
    }
}

fn failed(s: &mut Server<'_>, path: &[u8], why: &str) -> CommandError {
    let path = String::from_utf8_lossy(path);
    let text = format!("Module {path} failed to load: {why}");
    s.state.log(LogLevel::Warning, text);
    CommandError::fixed("ERR Error loading the extension. Please check the server logs.")
}

/// `MODULE UNLOAD name`. <https://redis.io/commands/module-unload/>
pub(crate) fn unload(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    allowed(s)?;
    Err(CommandError::fixed(match named(args[2]) {
        Some(_) => {
            "ERR Error unloading module: the module exports one or more module-side data types, can't unload"
        }
        None => "ERR Error unloading module: no such module with that name",
    }))
}

/// `MODULE HELP`. <https://redis.io/commands/module-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "MODULE", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "LIST",
    "    Return a list of loaded modules.",
    "LOAD <path> [<arg> ...]",
    "    Load a module library from <path>, passing to it any optional arguments.",
    "LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
    "    Load a module library from <path>, while passing it module configurations and optional arguments.",
    "UNLOAD <name>",
    "    Unload a module.",
];

#[cfg(test)]
mod tests {
    use crate::config::{Config, ProtectedAction};
    use crate::testing::*;

    #[test]
    fn clients_are_told_of_the_modules_but_arrays_are_none() {
        let e = &mut engine();
        let list = run(e, "MODULE LIST");
        assert!(list.contains("*8 $4 name $9 vectorset $3 ver :1 $4 path $0  $4 args *0"));
        assert!(list.contains("$7 example $3 ver :81200 ") && !list.contains("array"));
        assert!(run(e, "HELLO").ends_with(&list));
        assert!(run(e, "INFO modules").contains(" module:name=example,ver=81200,api=1,"));
        assert!(run(e, "COMMAND LIST FILTERBY MODULE VectorSet").contains(" vadd "));
        assert_eq!(run(e, "COMMAND LIST FILTERBY MODULE array"), "*0");
    }

    #[test]
    fn loading_a_built_in_module_only_sets_its_directives() {
        let e = &mut engine_with(Config {
            enable_module_command: ProtectedAction::Yes,
            ..Config::default()
        });
        assert_eq!(run(e, "MODULE LOAD /lib/rejson.so"), "+OK");
        let both = "CONFIG bf-initial-size 7 ARGS INITIAL_SIZE 8 CF_MAX_EXPANSIONS 9";
        assert_eq!(
            run(e, &alloc::format!("MODULE LOADEX redisbloom.so {both}")),
            "+OK"
        );
        let loaded = e.state.config.clone();
        assert_eq!((loaded.bf_initial_size, loaded.cf_max_expansions), (7, 9));
        for refused in [
            "MODULE LOAD other.so",
            "MODULE LOAD redisearch.so UNKNOWN 1",
            "MODULE LOAD redisbloom.so INITIAL_SIZE 5 ERROR_RATE 2",
            "MODULE LOADEX redisbloom.so CONFIG maxmemory 5",
            "MODULE LOADEX redisbloom.so INITIAL_SIZE 5",
        ] {
            assert!(
                run(e, refused).starts_with("-ERR Error loading"),
                "{refused}"
            );
        }
        assert_eq!(e.state.config, loaded);
        assert!(run(e, "MODULE UNLOAD vectorset").contains("module-side data types"));
    }
}
