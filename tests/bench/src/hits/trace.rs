//! Reads a trace of requests.

use crate::Result;
use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;

#[derive(clap::Args)]
#[group(id = "trace-options")]
pub(crate) struct Options {
    /// The requests: one on each line, in columns divided by spaces or commas
    #[arg(long, value_name = "FILE")]
    trace: PathBuf,
    /// The column with the key, from 0
    #[arg(long, default_value_t = 0)]
    column: usize,
    /// The file is binary, and each key has this length
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u16).range(1..))]
    record: Option<u16>,
    /// The most requests that are read
    #[arg(long, default_value_t = 600_000)]
    requests: u32,
}

/// The keys of the requests, numbered as they appear.
pub(crate) fn read(options: &Options) -> Result<Vec<u32>> {
    let path = options.trace.display();
    let bytes = fs::read(&options.trace).map_err(|error| format!("{path}: {error}"))?;
    let names: Box<dyn Iterator<Item = &[u8]>> = match options.record {
        Some(len) => Box::new(bytes.chunks_exact(len.into())),
        None => Box::new(bytes.split(|byte| *byte == b'\n').filter_map(|line| {
            let words = line.split(|byte| *byte == b',' || byte.is_ascii_whitespace());
            words.filter(|word| !word.is_empty()).nth(options.column)
        })),
    };
    let mut numbers = HashMap::new();
    let number = |name| {
        let next = numbers.len() as u32;
        *numbers.entry(name).or_insert(next)
    };
    let keys = Vec::from_iter(names.take(options.requests as usize).map(number));
    match keys.is_empty() {
        true => Err(format!("{path} has no requests").into()),
        false => Ok(keys),
    }
}
