//! `compression`: the memory of JSON values with and without `value-compression`, and what it costs to read them.

use crate::Result;
use crate::data::{load, scatter};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec, info};
use redis::{Connection, cmd};
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Number of values
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(100..=100_000_000))]
    values: u64,
}

/// The length of each value.
const BYTES: usize = 950;

const WORDS: &str = "amber basket candle delta ember forest garden harbor island jacket kettle lantern meadow needle \
    orchard pepper quartz ribbon saddle timber umbrella velvet walnut yellow anchor bridge copper dragon engine falcon \
    ginger hammer indigo jungle kitten lemon marble nectar oyster pillow rocket silver tunnel violet window zephyr";

/// The commands that write and read a kind of value.
const KINDS: [(&str, &[&str], &str); 2] = [
    ("strings", &["SET"], "GET"),
    ("JSON documents", &["JSON.SET", "$"], "JSON.GET"),
];

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut table = Table::new("", &setup.servers);
    for (name, write, read) in KINDS {
        let found = medians(setup, |spec| measure(options, spec, write, read))?;
        table.row(format!("{name}: resident MiB"), &found, 0);
        table.row(
            format!("{name}: CPU µs to write and compress one"),
            &found,
            1,
        );
        table.row(format!("{name}: CPU µs to read one"), &found, 2);
    }
    table.print(&format!("{} values of {BYTES} bytes", options.values));
    Ok(())
}

fn measure(options: &Options, spec: &Spec, write: &[&str], read: &str) -> Result<[f64; 3]> {
    let server = Server::start(&options.setup, spec, &[])?;
    let (mut conn, words) = (server.connect()?, Vec::from_iter(WORDS.split(' ')));
    let (keys, key) = (0..options.values, |n| format!("order:{n}"));
    let set = |n| {
        cmd(write[0])
            .arg(key(n))
            .arg(&write[1..])
            .arg(order(n, &words))
            .clone()
    };
    load(&mut conn, keys.clone().map(set))?;
    wait_for_compression(&mut conn, options)?;
    let (memory, written) = (server.settled_memory()?, server.cpu()?);
    let get = |n| cmd(read).arg(key(scatter(n) % options.values)).clone();
    load(&mut conn, keys.map(get))?;
    let each_us = |seconds: f64| seconds * 1e6 / options.values as f64;
    let read_us = each_us(server.cpu()? - written);
    Ok([
        memory as f64 / f64::from(1 << 20),
        each_us(written),
        read_us,
    ])
}

/// Other servers have no such field.
fn wait_for_compression(conn: &mut Connection, options: &Options) -> Result<()> {
    let end = Instant::now() + Duration::from_secs(300 + options.values / 10_000);
    while !["", "0"].contains(&&*info(conn, "compression", "compression_pending_values")?) {
        if Instant::now() > end {
            return Err("the values were not compressed in time".into());
        }
        thread::sleep(Duration::from_millis(100));
    }
    // The allocator keeps free memory for a while.
    thread::sleep(Duration::from_secs_f64(options.setup.seconds * 2.0));
    Ok(())
}

/// An order of a shop: fixed names, random numbers and identifiers, and words.
fn order(n: u64, words: &[&str]) -> String {
    let mut draws = (n << 16..).map(scatter);
    let mut draw = |below: u64| draws.next().unwrap_or(0) % below;
    let word = |at: u64| words[at as usize % words.len()];
    let mut text = format!(
        r#"{{"id":{n},"token":"{:016x}","created_at":"2026-{:02}-{:02}T{:02}:{:02}:{:02}Z","status":"{}","customer":{{"id":{},"name":"{} {}","email":"{}{}@example.com","newsletter":{}}},"address":{{"street":"{} {} Street","city":"{}ville","postal_code":"{:05}","country":"US"}},"items":["#,
        draw(u64::MAX),
        1 + draw(12),
        1 + draw(28),
        draw(24),
        draw(60),
        draw(60),
        ["pending", "paid", "shipped", "delivered"][draw(4) as usize],
        draw(10_000_000),
        word(draw(999)),
        word(draw(999)),
        word(draw(999)),
        draw(1000),
        draw(2) == 0,
        draw(2000),
        word(draw(999)),
        word(draw(999)),
        draw(100_000),
    );
    for item in 0..4 {
        text += &format!(
            r#"{}{{"sku":"SKU-{:06}","title":"{} {}","quantity":{},"unit_price":{}.{:02},"currency":"USD","in_stock":{}}}"#,
            if item > 0 { "," } else { "" },
            draw(1_000_000),
            word(draw(999)),
            word(draw(999)),
            1 + draw(5),
            draw(500),
            draw(100),
            draw(10) > 0,
        );
    }
    text += r#"],"note":""#;
    while text.len() < BYTES {
        text = text + word(draw(999)) + " ";
    }
    text.truncate(BYTES - 2);
    text + "\"}"
}
