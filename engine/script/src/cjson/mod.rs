//! `cjson`: JSON as Lua CJSON 2.1 reads and writes it. <https://kyne.com.au/~mark/software/lua-cjson-manual.html>

mod decode;
mod encode;
mod scan;

use alloc::format;
use alloc::rc::Rc;
use core::cell::Cell;

use mlua::{Function, Lua, MultiValue, Table, Value};

use super::api::number;
use super::convert::text_of;
use super::format::to_i64;
use super::native::Host;
use super::raise::{bad_argument, wrong_type};

/// Settings that scripts can change. They outlive the script, as in Redis.
#[derive(Clone, Copy)]
struct Settings {
    sparse_convert: bool,
    sparse_ratio: i64,
    sparse_safe: i64,
    encode_depth: i64,
    decode_depth: i64,
    precision: i64,
    keep_buffer: bool,
    encode_invalid: usize,
    decode_invalid: bool,
}

const DEFAULTS: Settings = Settings {
    sparse_convert: false,
    sparse_ratio: 2,
    sparse_safe: 10,
    encode_depth: 1000,
    decode_depth: 1000,
    precision: 14,
    keep_buffer: true,
    encode_invalid: 0,
    decode_invalid: true,
};

/// The deepest nesting for which the stack has room, whatever a script sets.
const MAX_DEPTH: i64 = 1000;

/// Creates the library.
///
/// # Errors
/// Out of memory.
pub(super) fn open(lua: &Lua, host: Host) -> mlua::Result<Table> {
    let settings = Rc::new(Cell::new(DEFAULTS));
    let json = lua.create_table()?;
    let with = |f: fn(&Lua, &Cell<Settings>, &MultiValue) -> mlua::Result<MultiValue>| {
        let settings = Rc::clone(&settings);
        lua.create_function(move |lua, args: MultiValue| f(lua, &settings, &args))
    };
    let (for_encode, for_decode) = (Rc::clone(&settings), Rc::clone(&settings));
    let encode = host.function(lua, move |call, out| {
        encode::encode(call, out, for_encode.get())
    })?;
    let decode = host.function(lua, move |call, buffer| {
        decode::decode(call, buffer, for_decode.get())
    })?;
    let functions: [(&str, Function); 9] = [
        ("encode", encode),
        ("decode", decode),
        ("encode_sparse_array", with(sparse)?),
        (
            "encode_max_depth",
            with(|lua, s, args| {
                integer(lua, s, args, "encode_max_depth", i32::MAX.into(), |s| {
                    &mut s.encode_depth
                })
            })?,
        ),
        (
            "decode_max_depth",
            with(|lua, s, args| {
                integer(lua, s, args, "decode_max_depth", i32::MAX.into(), |s| {
                    &mut s.decode_depth
                })
            })?,
        ),
        (
            "encode_number_precision",
            with(|lua, s, args| {
                integer(lua, s, args, "encode_number_precision", 14, |s| {
                    &mut s.precision
                })
            })?,
        ),
        (
            "encode_keep_buffer",
            with(|lua, s, args| {
                switch(lua, s, args, "encode_keep_buffer", |s| &mut s.keep_buffer)
            })?,
        ),
        (
            "decode_invalid_numbers",
            with(|lua, s, args| {
                switch(lua, s, args, "decode_invalid_numbers", |s| {
                    &mut s.decode_invalid
                })
            })?,
        ),
        ("encode_invalid_numbers", with(encode_invalid)?),
    ];
    for (name, function) in functions {
        json.raw_set(name, function)?;
    }
    let new = lua.create_function(move |lua, _: MultiValue| open(lua, host))?;
    json.raw_set("new", new)?;
    json.raw_set("null", Value::NULL)?;
    json.raw_set("_NAME", "cjson")?;
    json.raw_set("_VERSION", "2.1.0")?;
    Ok(json)
}

fn one(value: Value) -> MultiValue {
    MultiValue::from_iter([value])
}

fn given<'a>(
    lua: &Lua,
    args: &'a MultiValue,
    n: usize,
    most: usize,
    name: &str,
) -> mlua::Result<Option<&'a Value>> {
    if args.len() > most {
        return Err(bad_argument(
            lua,
            most + 1,
            name,
            "found too many arguments",
        ));
    }
    Ok(args.get(n - 1).filter(|value| !value.is_nil()))
}

fn checked(
    lua: &Lua,
    value: &Value,
    n: usize,
    name: &str,
    least: i64,
    most: i64,
) -> mlua::Result<i64> {
    let Some(number) = number(lua, Some(value))? else {
        return Err(wrong_type(lua, n, name, "number", Some(value)));
    };
    let number = i64::from(to_i64(number) as i32);
    if number < least || number > most {
        let why = format!("expected integer between {least} and {most}");
        return Err(bad_argument(lua, 1, name, &why));
    }
    Ok(number)
}

fn choice(lua: &Lua, value: &Value, n: usize, name: &str, options: &[&str]) -> mlua::Result<usize> {
    if let Value::Boolean(on) = value {
        return Ok((*on).into());
    }
    let Some(text) = text_of(value) else {
        return Err(wrong_type(lua, n, name, "string", Some(value)));
    };
    let found = options.iter().position(|option| option.as_bytes() == text);
    found.ok_or_else(|| {
        let why = format!(
            "invalid option '{}'",
            alloc::string::String::from_utf8_lossy(&text)
        );
        bad_argument(lua, n, name, &why)
    })
}

fn integer(
    lua: &Lua,
    settings: &Cell<Settings>,
    args: &MultiValue,
    name: &str,
    most: i64,
    field: fn(&mut Settings) -> &mut i64,
) -> mlua::Result<MultiValue> {
    let mut all = settings.get();
    if let Some(value) = given(lua, args, 1, 1, name)? {
        *field(&mut all) = checked(lua, value, 1, name, 1, most)?;
        settings.set(all);
    }
    Ok(one(Value::Number(*field(&mut all) as f64)))
}

fn switch(
    lua: &Lua,
    settings: &Cell<Settings>,
    args: &MultiValue,
    name: &str,
    field: fn(&mut Settings) -> &mut bool,
) -> mlua::Result<MultiValue> {
    let mut all = settings.get();
    if let Some(value) = given(lua, args, 1, 1, name)? {
        *field(&mut all) = choice(lua, value, 1, name, &["off", "on"])? == 1;
        settings.set(all);
    }
    Ok(one(Value::Boolean(*field(&mut all))))
}

fn encode_invalid(
    lua: &Lua,
    settings: &Cell<Settings>,
    args: &MultiValue,
) -> mlua::Result<MultiValue> {
    let mut all = settings.get();
    let name = "encode_invalid_numbers";
    if let Some(value) = given(lua, args, 1, 1, name)? {
        all.encode_invalid = choice(lua, value, 1, name, &["off", "on", "null"])?;
        settings.set(all);
    }
    Ok(one(match all.encode_invalid {
        2 => Value::String(lua.create_string("null")?),
        n => Value::Boolean(n == 1),
    }))
}

fn sparse(lua: &Lua, settings: &Cell<Settings>, args: &MultiValue) -> mlua::Result<MultiValue> {
    let name = "encode_sparse_array";
    let mut all = settings.get();
    if let Some(value) = given(lua, args, 1, 3, name)? {
        all.sparse_convert = choice(lua, value, 1, name, &["off", "on"])? == 1;
    }
    if let Some(value) = given(lua, args, 2, 3, name)? {
        all.sparse_ratio = checked(lua, value, 2, name, 0, i32::MAX.into())?;
    }
    if let Some(value) = given(lua, args, 3, 3, name)? {
        all.sparse_safe = checked(lua, value, 3, name, 0, i32::MAX.into())?;
    }
    settings.set(all);
    Ok(MultiValue::from_iter([
        Value::Boolean(all.sparse_convert),
        Value::Number(all.sparse_ratio as f64),
        Value::Number(all.sparse_safe as f64),
    ]))
}
