//! The modules of data types that the server has, and the tables that follow from them when it is compiled.

#[cfg(test)]
mod example;
#[cfg(test)]
mod tests;

pub(crate) use reprise_keyspace::module::ModuleCommand;
pub use reprise_keyspace::module::{Module, ModuleType, definitions};

use reprise_base::data_type::{TypeInfo, Types};
use reprise_keyspace::command_spec::category;

/// One line registers a module.
pub const MODULES: &[&Module] = &[
    &reprise_vectorset::MODULE,
    &reprise_json::MODULE,
    &reprise_array::MODULE,
    &reprise_keyspace::data::roaring::MODULE,
    &reprise_timeseries::MODULE,
    &reprise_sketches::MODULE,
    &reprise_search::MODULE,
    &reprise_pathhash::MODULE,
    #[cfg(test)]
    &example::MODULE,
];

/// The items of a list that each module has, each with its module.
macro_rules! of_all_modules {
    ($list:ident) => {{
        const LEN: usize = {
            let (mut len, mut module) = (0, 0);
            while module < MODULES.len() {
                len += MODULES[module].$list.len();
                module += 1;
            }
            len
        };
        let mut all = [(MODULES[0], &MODULES[0].$list[0]); LEN];
        let (mut at, mut module, mut item) = (0, 0, 0);
        while at < LEN {
            if item == MODULES[module].$list.len() {
                (module, item) = (module + 1, 0);
                continue;
            }
            all[at] = (MODULES[module], &MODULES[module].$list[item]);
            (at, item) = (at + 1, item + 1);
        }
        all
    }};
}

/// The commands of all modules.
pub(crate) const COMMANDS: &[(&Module, &ModuleCommand)] = &of_all_modules!(commands);

/// The types of all modules.
pub const MODULE_TYPES: &[(&Module, &ModuleType)] = &of_all_modules!(types);

/// The types of all modules, as decoders need them.
pub const TYPES: Types = &{
    let mut all: [&TypeInfo; MODULE_TYPES.len()] = [MODULE_TYPES[0].1.info; _];
    let mut at = 0;
    while at < all.len() {
        all[at] = MODULE_TYPES[at].1.info;
        at += 1;
    }
    all
};

/// All ACL categories with their bits: the core's, then those that commands of modules name.
pub(crate) const CATEGORIES: &[(u64, &str)] = {
    const ALL: ([(u64, &str); u64::BITS as usize], usize) = {
        let (mut all, mut len) = ([(0, ""); _], category::NAMES.len());
        all.split_at_mut(len).0.copy_from_slice(category::NAMES);
        let mut at = 0;
        while at < COMMANDS.len() {
            if let Some(name) = COMMANDS[at].1.own_category
                && category_bit(&all, name) == 0
            {
                all[len] = (1 << len, name);
                len += 1;
            }
            at += 1;
        }
        (all, len)
    };
    ALL.0.split_at(ALL.1).0
};

/// The bit of the category with this name; 0 if there is none.
pub(crate) const fn category_bit(mut categories: &[(u64, &str)], name: &str) -> u64 {
    while let [(bit, known), rest @ ..] = categories {
        if known.as_bytes().eq_ignore_ascii_case(name.as_bytes()) {
            return *bit;
        }
        categories = rest;
    }
    0
}

/// A module's command by its name in lower case.
pub(crate) fn find_command(name: &str) -> Option<(&'static Module, &'static ModuleCommand)> {
    (COMMANDS.iter().copied()).find(|(_, command)| command.name == name)
}

/// A command's name as the error for a wrong number of arguments has it.
pub(crate) fn name_in_errors(name: &'static str) -> &'static str {
    match find_command(name) {
        Some((module, command)) if module.upper_case_errors => command.doc.name,
        _ => name,
    }
}
