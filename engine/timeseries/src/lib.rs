//! Time series.
#![no_std]
