//! `reprise image-config`: reads configuration for the scripts in `deploy/image`, and is not meant for other callers.
//! What may contain a password comes on standard input, where the list of processes does not show it.

mod lines;
mod merge;
#[cfg(test)]
mod tests;

use lines::{Flat, parse, quoted, read};
use reprise_engine::acl::{Acl, DEFAULT};
use reprise_engine::config::{Config, file::CommandLine};
use reprise_engine::resp::split_words;
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::ExitCode;

/// An error is a line for the container's log.
type Result<T> = std::result::Result<T, String>;

/// Runs the tool with the arguments after its name.
pub(crate) fn run(args: &[String]) -> ExitCode {
    let (args, mut input) = (Vec::from_iter(args.iter().map(String::as_str)), Vec::new());
    let read = io::stdin().read_to_end(&mut input);
    let output = (read.map_err(|error| error.to_string())).and_then(|_| answer(&args, &input));
    let written = output.and_then(|it| io::stdout().write_all(&it).map_err(|e| e.to_string()));
    let written = written.inspect_err(|error| eprintln!("reprise: {error}"));
    ExitCode::from(u8::from(written.is_err()))
}

fn answer(args: &[&str], input: &[u8]) -> Result<Vec<u8>> {
    let flatten = |file| Flat::new(&read(file)?);
    let lines = match *args {
        ["default-user", file] => merge::default_user(&flatten(file)?.lines, &parse(input)),
        ["is-open"] => vec![
            if is_open(&Flat::new(&parse(input))?) {
                "yes"
            } else {
                "no"
            }
            .into(),
        ],
        ["merge", mode, dir, found] => merge::in_directory(dir, mode, input, found)?,
        ["options", source] => options(input).map_err(|why| format!("{source}: {why}"))?,
        ["quote"] => vec![quoted(input)],
        ["variables", "-"] => return Ok(variables(&Flat::new(&parse(input))?)),
        ["variables", file] => return Ok(variables(&flatten(file)?)),
        _ => return Err("image-config is for the scripts of the container image".into()),
    };
    Ok((lines.join("\n") + "\n").into())
}

/// The lines for options in one text, with quotes as in a configuration file.
fn options(text: &[u8]) -> Result<Vec<String>> {
    // Other images only split at blanks, so a lone quote within a word is part of a password.
    let plain = (text.split(u8::is_ascii_whitespace)).filter(|word| !word.is_empty());
    let words = match split_words(text) {
        Some(words) => words,
        None if plain.clone().all(|word| !b"\"'".contains(&word[0])) => {
            plain.map(Vec::from).collect()
        }
        None => return Err("a quote is not closed".into()),
    };
    let parsed = CommandLine::parse(&Vec::from_iter(words.iter().map(Vec::as_slice)));
    // Values are in quotes there, and names are not.
    if parsed.file.is_some() || parsed.options.starts_with(b"\"") {
        return Err("the first word must be an option, such as --maxmemory".into());
    }
    let lines = parse(&parsed.options).into_iter();
    Ok(lines.filter(|line| line != "sentinel").collect())
}

/// Whether a server with this configuration would serve clients without a password. Not if its users are invalid: it
/// will say so itself, and end.
fn is_open(flat: &Flat) -> bool {
    let config = flat.loader.config();
    let mut acl = Acl::new(reprise_engine::commands::catalogue(), false);
    let is_valid = if config.aclfile.is_empty() {
        // Only this user matters, and the others may name the commands of a sentinel.
        let default = config.users.iter().filter(|words| words[0] == DEFAULT);
        let mut default = Vec::from_iter(default.cloned());
        // Roles give no passwords.
        (default.iter_mut()).for_each(|words| words.push(b"resetroles".into()));
        acl.declare(&default).is_ok()
    } else {
        let text = std::fs::read(Path::new(&config.dir.0).join(&config.aclfile));
        text.is_ok_and(|text| acl.load(&text, "").is_ok())
    };
    is_valid && config.requirepass.is_empty() && !acl.wants_authentication()
}

/// Assignments for a shell: the lines in `conf`, and each directive as CONFIG GET shows it, as in `conf_tls_port`.
fn variables(flat: &Flat) -> Vec<u8> {
    let assign = |name: &str, value: &[u8]| {
        let value = Vec::from_iter(value.split(|&byte| byte == b'\'')).join(&b"'\\''"[..]);
        [
            name.replace(['-', '.'], "_").as_bytes(),
            b"='",
            &value,
            b"'\n",
        ]
        .concat()
    };
    let value = |name: &str| flat.loader.config().get(&[name.as_bytes()]).remove(0).1;
    let each = Config::names().flat_map(|name| assign(&format!("conf_{name}"), &value(name)));
    (each.chain(assign("conf", flat.lines.join("\n").as_bytes()))).collect()
}
