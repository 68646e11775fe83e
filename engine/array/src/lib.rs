//! Arrays.
#![no_std]
