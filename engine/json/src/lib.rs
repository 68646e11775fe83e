//! JSON documents.
#![no_std]
