//! Test data of the servers, the same in each run.

use crate::Result;
use redis::{Cmd, Connection, Pipeline, cmd};

/// A value of 100 bytes that does not compress.
pub(crate) const VALUE: &str = "OhbVrpoiVgRV5IfLBcbfnoGMbJmTPSIAoCLrZ3aWZkSBvrjn9Wvgfygw2wMqZcUDIh7yfJs1ON43xKmTecQoXsf2o3gyrDO1xkxw";

/// Number of requests that are sent at once.
const BATCH: usize = 1000;

/// Maps numbers to pseudo-random ones; different for each `n`.
pub(crate) fn scatter(n: u64) -> u64 {
    // SplitMix64 by Sebastiano Vigna, which is a bijection.
    let mut mixed = n.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

/// Sends commands in batches, up to the first error.
pub(crate) fn load(conn: &mut Connection, commands: impl Iterator<Item = Cmd>) -> Result<()> {
    let mut commands = commands.peekable();
    while commands.peek().is_some() {
        let mut batch = Pipeline::with_capacity(BATCH);
        for command in commands.by_ref().take(BATCH) {
            batch.add_command(command);
        }
        batch.exec(conn)?;
    }
    Ok(())
}

/// Commands that fill one collection, many elements at a time. `element` adds the arguments for one element.
pub(crate) fn collection<'a>(
    name: &'a str,
    key: &'a str,
    elements: u64,
    element: impl Fn(&mut Cmd, u64) + 'a,
) -> impl Iterator<Item = Cmd> + 'a {
    const EACH: u64 = 50;
    (0..elements).step_by(EACH as usize).map(move |from| {
        let mut command = cmd(name);
        command.arg(key);
        (from..elements.min(from + EACH)).for_each(|n| element(&mut command, n));
        command
    })
}

/// Many collections of the same size.
pub(crate) fn collections<'a>(
    name: &'a str,
    count: u64,
    size: u64,
    element: impl Fn(&mut Cmd, u64) + 'a,
) -> impl Iterator<Item = Cmd> + 'a {
    (0..count).map(move |number| {
        let mut command = cmd(name);
        command.arg(format!("{}:{number:012}", name.to_lowercase()));
        (0..size).for_each(|n| element(&mut command, number * size + n));
        command
    })
}

/// Strings under keys of 16 bytes.
pub(crate) fn strings(keys: u64, value: &str) -> impl Iterator<Item = Cmd> {
    (0..keys).map(move |n| {
        let mut command = cmd("SET");
        command.arg(format!("key:{n:012}")).arg(value);
        command
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collections_have_all_elements() {
        let commands: Vec<Cmd> = collection("SADD", "s", 120, |command, n| {
            command.arg(n);
        })
        .collect();
        let arguments: usize = commands
            .iter()
            .map(|command| command.args_iter().count())
            .sum();
        assert_eq!((commands.len(), arguments), (3, 120 + 3 * 2));
        assert_eq!(VALUE.len(), 100);
    }
}
