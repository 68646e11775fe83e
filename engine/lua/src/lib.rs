//! Links the Lua beside this file, in place of the one that `mlua` would look for. See `README.md`.
#![no_std]
