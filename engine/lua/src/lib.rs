//! Links the Lua beside this file, in place of the one that `mlua` would look for. See `README.md`.
#![no_std]

// Linked only for its feature `external`.
use mlua_sys as _;
