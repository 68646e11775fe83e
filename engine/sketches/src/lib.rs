//! Bloom and cuckoo filters, count-min sketches, top-k and t-digests.
#![no_std]
