//! The users of `-Y` and `-S`.

use super::Lines;
use crate::log::words;
use std::collections::BTreeMap;
use std::env;

/// The passwords of each name.
#[derive(Default)]
pub(crate) struct Users(BTreeMap<String, Vec<String>>);

impl Users {
    /// Adds those of a file with lines `name:password`.
    pub(crate) fn read(&mut self, file: &str, is_sasl: bool) -> Result<(), String> {
        let text = read(file)?;
        let lines = text.trim_start_matches('\u{feff}').lines();
        let users: Option<Vec<_>> = (lines.filter(|line| !line.is_empty()))
            .map(|line| line.split_once(':'))
            .collect();
        let users = (users.filter(|users| !users.is_empty())).ok_or(format!(
            "{file}: it must have lines of the form name:password"
        ))?;
        for (name, password) in users {
            self.add(name, password);
            // The SASL library appends `@` and the host's name to what a client sends, so such files have that.
            if let Some((short, _)) = name.rsplit_once('@').filter(|_| is_sasl) {
                self.add(short, password);
            }
        }
        Ok(())
    }

    /// Adds those that the environment names for SASL: as for memcached, and as for Bitnami's image.
    pub(crate) fn read_environment(&mut self) -> Result<(), String> {
        if let Some(file) = variable("MEMCACHED_SASL_PWDB") {
            self.read(&file, true)?;
        }
        if let Some(password) = secret("MEMCACHED_PASSWORD")? {
            let name = secret("MEMCACHED_USERNAME")?;
            self.add(name.as_deref().unwrap_or("root"), &password);
        }
        if self.0.is_empty() {
            return Err(
                "-S needs users: set MEMCACHED_SASL_PWDB to a file with lines name:password, or set \
                 MEMCACHED_USERNAME and MEMCACHED_PASSWORD. The database of saslpasswd2 is not read."
                    .into(),
            );
        }
        Ok(())
    }

    fn add(&mut self, name: &str, password: &str) {
        let passwords = self.0.entry(name.into()).or_default();
        passwords.push(format!(">{password}"));
    }

    /// Declares them, with all rights. If there are any, nobody else is served.
    pub(crate) fn declare(&self, lines: &mut Lines) {
        if !self.0.is_empty() && !self.0.contains_key("default") {
            lines.add("user", &["default", "off"]);
        }
        for (name, passwords) in &self.0 {
            let mut rules = vec![name, "on", "~*", "&*", "+@all"];
            rules.extend(passwords.iter().map(String::as_str));
            lines.add("user", &rules);
        }
    }
}

fn read(file: &str) -> Result<String, String> {
    std::fs::read_to_string(file).map_err(|error| format!("Can't read {file}: {}", words(&error)))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The content of the file that `NAME_FILE` names, or the value of `NAME`.
fn secret(name: &str) -> Result<Option<String>, String> {
    let Some(file) = variable(&format!("{name}_FILE")) else {
        return Ok(variable(name));
    };
    match read(&file)?.trim_end_matches(['\r', '\n']) {
        "" => Err(format!("{name}_FILE: {file} is empty")),
        content => Ok(Some(content.into())),
    }
}
