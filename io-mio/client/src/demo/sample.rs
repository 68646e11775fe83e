//! The demo's data: a small shop, with keys of every type, a search index and a function.

use crate::connection::{Connection, Error};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};

pub(crate) const CUSTOMERS: u32 = 200;
pub(crate) const PRODUCTS: u32 = 120;

const COLOURS: [&str; 6] = ["red", "green", "blue", "black", "white", "yellow"];
const THINGS: [&str; 5] = ["lamp", "chair", "kettle", "clock", "vase"];
const MATERIALS: [&str; 4] = ["oak", "steel", "glass", "clay"];
const NAMES: [&str; 7] = ["Ada", "Bo", "Chen", "Dara", "Emil", "Farah", "Gus"];

/// With longitude and latitude.
const CITIES: [(&str, f64, f64); 4] = [
    ("Lisbon", -9.14, 38.72),
    ("Nairobi", 36.82, -1.29),
    ("Osaka", 135.5, 34.69),
    ("Lima", -77.04, -12.05),
];

const FUNCTIONS: &str = "#!lua name=shop
redis.register_function('discount', function(keys, args)
    return redis.call('SET', keys[1], math.floor(redis.call('GET', keys[1]) * (100 - args[1]) / 100))
end)";

/// This many commands are sent at once. On a slow machine, all of them would outlast `group-command-timeout`.
const BATCH: usize = 50;

/// Sends commands in batches, and none after a batch has failed.
struct Writer<'a> {
    connection: &'a mut Connection,
    unanswered: usize,
    error: Option<Error>,
}

impl Writer<'_> {
    fn put(&mut self, line: &str) {
        self.put_with(line, &[]);
    }

    /// `rest` has arguments that may contain spaces.
    fn put_with(&mut self, line: &str, rest: &[&str]) {
        if self.error.is_some() {
            return;
        }
        let words = line.split(' ').chain(rest.iter().copied());
        self.connection.send(&Vec::from_iter(words));
        self.unanswered += 1;
        if self.unanswered == BATCH {
            self.await_replies();
        }
    }

    /// Reads all outstanding replies, also those after an error, so that no command is still to come when the caller tries
    /// again.
    fn await_replies(&mut self) {
        for _ in 0..std::mem::take(&mut self.unanswered) {
            if let Err(error) = self.connection.result() {
                self.error.get_or_insert(error);
            }
        }
    }
}

/// Removes what a [`write()`] that has failed may have left.
pub(crate) fn clear(connection: &mut Connection) -> Result<(), Error> {
    connection.query(&["FLUSHALL"])?;
    connection.query(&["FUNCTION", "FLUSH"]).map(drop)
}

/// Writes it all, and returns the number of keys.
pub(crate) fn write(connection: &mut Connection) -> Result<i64, Error> {
    let mut out = Writer {
        connection,
        unanswered: 0,
        error: None,
    };
    let mut random = fastrand::Rng::with_seed(1);
    out.put_with("FUNCTION LOAD", &[FUNCTIONS]);
    products(&mut out, &mut random);
    customers(&mut out, &mut random);
    orders(&mut out, &mut random);
    out.await_replies();
    out.error.map_or(Ok(()), Err)?;
    Ok(connection.query(&["DBSIZE"])?.integer().unwrap_or(0))
}

fn products(out: &mut Writer<'_>, random: &mut fastrand::Rng) {
    out.put(
        "FT.CREATE products ON JSON PREFIX 1 product: SCHEMA $.name AS name TEXT \
         $.material AS material TAG $.stock AS stock NUMERIC SORTABLE",
    );
    for number in 1..=PRODUCTS {
        let index = number as usize - 1;
        let (c, t, m) = (index % 6, index / 6 % 5, index / 30);
        let document = json!({
            "name": format!("{} {}", COLOURS[c], THINGS[t]),
            "material": MATERIALS[m],
            "stock": random.u32(..50),
        });
        let key = format!("product:{number}");
        out.put_with(&format!("JSON.SET {key} $"), &[&document.to_string()]);
        out.put(&format!("SET price:{number} {}", random.u32(500..9900)));
        out.put(&format!("SADD material:{} {key}", MATERIALS[m]));
        out.put(&format!("VADD similar VALUES 3 {} {t} {m} {key}", c + 1));
    }
}

fn customers(out: &mut Writer<'_>, random: &mut fastrand::Rng) {
    for (city, longitude, latitude) in CITIES {
        out.put(&format!("GEOADD stores {longitude} {latitude} {city}"));
    }
    for number in 1..=CUSTOMERS {
        let key = format!("customer:{number}");
        let name = NAMES[random.usize(..NAMES.len())];
        let (city, ..) = CITIES[random.usize(..CITIES.len())];
        out.put(&format!("HSET {key} name {name} city {city}"));
        out.put(&format!("ZADD loyalty {} {key}", random.u32(..1000)));
        out.put(&format!("SETBIT newsletter {number} {}", random.u8(..2)));
        out.put(&format!("BF.ADD stats:known {key}"));
        if number % 10 == 0 {
            out.put(&format!("SET coupon:{number} WELCOME EX 86400"));
            out.put(&format!("CF.ADD stats:coupons coupon:{number}"));
        }
    }
}

/// Writes an order for each minute of the last two hours.
fn orders(out: &mut Writer<'_>, random: &mut fastrand::Rng) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now_ms = now.unwrap_or_default().as_millis();
    out.put("CMS.INITBYDIM stats:sold 500 4");
    out.put("TOPK.RESERVE stats:bestsellers 5");
    out.put("TDIGEST.CREATE stats:totals");
    out.put("XGROUP CREATE orders packers 0 MKSTREAM");
    for minute in (1..=120).rev() {
        let time = now_ms.saturating_sub(minute * 60_000);
        let customer = format!("customer:{}", random.u32(1..=CUSTOMERS));
        let product = format!("product:{}", random.u32(1..=PRODUCTS));
        let total = random.u32(500..9900);
        out.put(&format!("XADD orders * by {customer} item {product}"));
        out.put(&format!("TS.ADD stats:revenue {time} {total}"));
        out.put(&format!("PFADD stats:buyers {customer}"));
        out.put(&format!("CMS.INCRBY stats:sold {product} 1"));
        out.put(&format!("TOPK.ADD stats:bestsellers {product}"));
        out.put(&format!("TDIGEST.ADD stats:totals {total}"));
        out.put(&format!("ARRING stats:recent 20 {product}"));
        if minute <= 10 {
            out.put(&format!("RPUSH mail {customer}"));
        }
    }
}
