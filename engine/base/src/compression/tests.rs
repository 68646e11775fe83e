use super::{Codec, Compression, Content, Packer, Unpacker};
use crate::rdb::{Decoder, Event, RdbErrorKind, Value};
use alloc::format;
use alloc::vec::Vec;
use xxhash_rust::xxh32::xxh32;
use zstd_safe::{CCtx, CParameter};

const KEYS: usize = 9000;

fn value(n: usize) -> Vec<u8> {
    format!("the value of key {n:05}, which is much like the others").into()
}

/// A snapshot without a checksum. With [`KEYS`] keys it fills several blocks of either codec.
fn snapshot(version: &str, keys: usize) -> Vec<u8> {
    let mut file = format!("VALKEY{version}").into_bytes();
    for n in 0..keys {
        file.extend_from_slice(format!("\0\x05{n:05}").as_bytes());
        file.push(value(n).len() as u8);
        file.extend(value(n));
    }
    [&file[..], b"\xff", &[0; 8]].concat()
}

/// With linked blocks, as Valkey writes it.
fn lz4(plain: &[u8], has_checksums: bool) -> Vec<u8> {
    const BLOCK: usize = 64 << 10;
    let descriptor = [if has_checksums { 0x54 } else { 0x40 }, 0x40];
    let mut file = [&b"VCS\x01\x01\0\x01\x04\x22\x4d\x18"[..], &descriptor].concat();
    file.push((xxh32(&descriptor, 0) >> 8) as u8);
    let checksum = |bytes: &[u8]| has_checksums.then_some(xxh32(bytes, 0).to_le_bytes());
    for (n, block) in plain.chunks(BLOCK).enumerate() {
        let before = &plain[n.saturating_sub(1) * BLOCK..n * BLOCK];
        let (bytes, flag) = match n {
            2 => (block.to_vec(), 1 << 31),
            _ => (lz4_flex::block::compress_with_dict(block, before), 0),
        };
        file.extend((bytes.len() as u32 | flag).to_le_bytes());
        file.extend(&bytes);
        file.extend(checksum(&bytes).into_iter().flatten());
    }
    file.extend([0; 4]);
    file.extend(checksum(plain).into_iter().flatten());
    file
}

fn zstd(plain: &[u8], has_checksums: bool) -> Vec<u8> {
    let mut context = CCtx::create();
    (context.set_parameter(CParameter::ChecksumFlag(has_checksums))).unwrap();
    let mut frame = alloc::vec![0; zstd_safe::compress_bound(plain.len())];
    let len = context.compress2(&mut frame[..], plain).unwrap();
    [b"VCS\x01\x02\0\x01", &frame[..len]].concat()
}

type Pack = fn(&[u8], bool) -> Vec<u8>;
const CODECS: [Pack; 2] = [lz4, zstd];

/// The number of keys, which have the right values, and whether a checksum was verified.
fn read(file: &[u8], step: usize) -> Result<(usize, bool), RdbErrorKind> {
    let (mut decoder, mut keys) = (Decoder::new(Some(file.len() as u64), true, &[]), Vec::new());
    for piece in file.chunks(step) {
        decoder.feed(piece);
        loop {
            match decoder.next_event().map_err(|error| error.kind)? {
                Event::NeedMore => break,
                Event::Key { value, .. } => keys.push(value),
                Event::End { checked } => {
                    assert!((0..).zip(&keys).all(|(n, it)| *it == Value::Str(value(n))));
                    return Ok((keys.len(), checked));
                }
                _ => {}
            }
        }
    }
    Err(decoder.cut_short().kind)
}

#[test]
fn compressed_files_are_read_in_pieces_of_any_size() {
    for (pack, has_checksums) in CODECS.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let file = pack(&snapshot("081", KEYS), has_checksums);
        for step in [1, 1000, usize::MAX] {
            assert_eq!(read(&file, step), Ok((KEYS, has_checksums)));
        }
    }
}

#[test]
fn a_snapshot_may_span_frames_and_be_followed_by_commands() {
    for pack in CODECS {
        let plain = snapshot("081", 5);
        let file = [
            &pack(&plain[..100], true)[..],
            &pack(&plain[100..], true)[7..],
        ]
        .concat();
        assert_eq!(read(&file, 3), Ok((5, true)));
        let mut decoder = Decoder::new(None, true, &[]);
        decoder.feed(&[&file[..], b"*1\r\n"].concat());
        while decoder.next_event() != Ok(Event::NeedMore) {}
        assert_eq!(decoder.file_offset(), file.len() as u64);
        assert_eq!(decoder.take_rest(), b"*1\r\n");
    }
}

#[test]
fn no_cut_is_overlooked_and_no_flipped_bit_changes_the_data() {
    for pack in CODECS {
        let file = pack(&snapshot("081", 5), true);
        for at in 0..file.len() {
            assert!(read(&file[..at], 7).is_err(), "cut at {at}");
            let mut flipped = file.clone();
            flipped[at] ^= 1;
            // (An LZ4 block has a checksum; zstd's has bits without a meaning.)
            assert!(matches!(read(&flipped, 7), Err(_) | Ok((5, true))), "{at}");
        }
        let longer = [&snapshot("081", 5)[..], b"more"].concat();
        assert!(read(&pack(&longer, true), 7).is_err());
        assert_eq!(read(&pack(&file, true), 7), Err(RdbErrorKind::Signature));
    }
}

#[test]
fn the_checksums_of_frames_vouch_for_a_later_version() {
    for pack in CODECS {
        let plain = snapshot("082", 5);
        assert_eq!(read(&pack(&plain, true), 7), Ok((5, true)));
        assert_eq!(
            read(&pack(&plain, false), 7),
            Err(RdbErrorKind::Unchecked(82))
        );
    }
}

const COMPRESSIONS: [Compression; 4] = [
    Compression::Level(1),
    Compression::Level(22),
    Compression::Codec(Codec::Lz4),
    Compression::Codec(Codec::Zstd),
];

/// A replica must not wait for the next write to see the last one.
#[test]
fn each_piece_of_a_stream_can_be_unpacked_before_the_next() {
    let plain = snapshot("081", KEYS);
    for (compression, step) in COMPRESSIONS.into_iter().flat_map(|it| [(it, 1), (it, 999)]) {
        let mut packer = Packer::new(compression, Content::Stream).unwrap();
        let (mut unpacker, mut out, mut packed_bytes) = (None, Vec::new(), 0);
        for end in [1, 15, 29, 3000, 3050, 200_000, 200_001] {
            let packed = packer.pack(&plain[out.len()..end]);
            packed_bytes += packed.len();
            let unpacker = unpacker.get_or_insert_with(|| Unpacker::of_stream(packed[0]).unwrap());
            for piece in packed.chunks(step) {
                unpacker.feed(piece);
                while unpacker.unpack(&mut out).unwrap() {}
            }
            assert!(out == plain[..end], "{compression:?} up to {end}");
        }
        assert!(packed_bytes < out.len() / 4, "{compression:?}");
    }
    assert!(Unpacker::of_stream(b'*').is_none());
}

#[test]
fn a_snapshot_that_is_packed_is_read_with_its_checksum() {
    for codec in Codec::ALL {
        let mut packer = Packer::new(Compression::Codec(codec), Content::Snapshot).unwrap();
        let pieces = snapshot("081", KEYS);
        let mut file = Vec::from_iter(pieces.chunks(100_000).flat_map(|it| packer.pack(it)));
        file.extend(packer.finish());
        assert_eq!(read(&file, 1000), Ok((KEYS, true)));
    }
}

#[test]
fn the_directive_takes_a_level_or_a_codec() {
    let parse = |text: &str| Compression::parse(text.as_bytes());
    assert_eq!(["0", "NO"].map(parse), [Some(Compression::Off); 2]);
    assert_eq!(
        ["1", "22", "yes", "Zstd"].map(parse),
        COMPRESSIONS.map(Some)
    );
    assert_eq!(["23", "-1", "01", "", "lzf"].map(parse), [None; 5]);
}
