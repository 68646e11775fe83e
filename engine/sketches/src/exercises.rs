//! How the tests of the contract, the simulator and the fuzzer make and use sketches.

use alloc::format;
use alloc::string::String;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::module::{FuzzTarget, ModuleType};

use crate::bloom::{self, Bloom};
use crate::cuckoo::{self, Cuckoo};
use crate::filter::Filter;
use crate::{count_min, t_digest, top_k};

pub(crate) const TYPES: &[ModuleType] = &[
    ModuleType {
        info: &bloom::TYPE,
        key_letter: 'B',
        lua_reader: "local chunks, at = {}, 0
            repeat
                local chunk = call('BF.SCANDUMP', key, at)
                table.insert(chunks, chunk)
                at = chunk[1]
            until at == 0
            return chunks",
        grow: |key, n| format!("BF.INSERT {key} CAPACITY 16 EXPANSION 32768 ITEMS {n}"),
        large: 200,
        fuzz_commands: &[
            "DUMP k",
            "BF.SCANDUMP k 0",
            "BF.SCANDUMP k 2",
            "BF.MEXISTS k a b",
            "COPY k copy",
            "BF.MADD k a b c d e f g h",
            "BF.LOADCHUNK k 3 ab",
            "BF.INFO k",
            "BF.DEBUG k",
            "DEL k copy",
        ],
    },
    ModuleType {
        info: &cuckoo::TYPE,
        key_letter: 'C',
        lua_reader: "local chunks, at = {call('CF.INFO', key)}, 0
            repeat
                local chunk = call('CF.SCANDUMP', key, at)
                table.insert(chunks, chunk)
                at = chunk[1]
            until at == 0
            return chunks",
        grow: |key, n| match n {
            0 => format!("CF.RESERVE {key} 16 EXPANSION 32768"),
            _ => format!("CF.INSERT {key} ITEMS{}", items(n, "")),
        },
        large: 40,
        fuzz_commands: &[
            "DUMP k",
            "CF.SCANDUMP k 0",
            "CF.SCANDUMP k 2",
            "COPY k copy",
            "CF.COMPACT copy",
            "CF.INSERT k ITEMS a a a a a b c",
            "CF.ADDNX k d",
            "CF.COUNT k a",
            "CF.DEL k a",
            "CF.LOADCHUNK k 3 ab",
            "CF.INFO k",
            "DEL k copy",
        ],
    },
    ModuleType {
        info: &count_min::TYPE,
        key_letter: 'M',
        lua_reader: "return {call('CMS.INFO', key), call('CMS.QUERY', key, 0, 1, 2, 3, 4, 'm0', 'm1', 'm2', 'm3', 'm4')}",
        grow: |key, n| match n {
            0 => format!("CMS.INITBYDIM {key} 20 4"),
            // A sketch cannot grow, so the small one makes way for a large one.
            4 => format!("DEL {key}"),
            5 => format!("CMS.INITBYDIM {key} 40000 4"),
            _ => format!("CMS.INCRBY {key}{}", items(n, " 7")),
        },
        large: 30,
        fuzz_commands: &[
            "CMS.QUERY k a b",
            "COPY k copy",
            "CMS.INCRBY k a 1 b 9223372036854775807",
            "CMS.MERGE k 2 k copy WEIGHTS 1 -1",
            "CMS.MERGE copy 2 copy copy",
            "CMS.INFO k",
            "DUMP k",
            "DEL k copy",
        ],
    },
    ModuleType {
        info: &top_k::TYPE,
        key_letter: 'K',
        lua_reader: "return {call('TOPK.INFO', key), call('TOPK.LIST', key, 'WITHCOUNT'), call('TOPK.COUNT', key, 0, 1, 2, 'm0', 'm1', 'm2')}",
        grow: |key, n| match n {
            0 => format!("TOPK.RESERVE {key} 8 20 2 0.9"),
            4 => format!("DEL {key}"),
            5 => format!("TOPK.RESERVE {key} 300 20000 4 0.9"),
            _ => format!("TOPK.ADD {key}{}", items(n, "")),
        },
        large: 30,
        fuzz_commands: &[
            "TOPK.LIST k WITHCOUNT",
            "COPY k copy",
            "TOPK.ADD k a b a",
            "TOPK.INCRBY k c 1000 d 0",
            "TOPK.COUNT k a c",
            "TOPK.QUERY k a c",
            "TOPK.INFO k",
            "DUMP k",
            "DEL k copy",
        ],
    },
    ModuleType {
        info: &t_digest::TYPE,
        key_letter: 'D',
        lua_reader: "return {call('TDIGEST.REVRANK', key, '-inf', 0, 3, 50), call('TDIGEST.QUANTILE', key, 0, 0.1, 0.3, 0.5, 0.7, 0.9, 1)}",
        grow: |key, n| match n {
            0 => format!("TDIGEST.CREATE {key} COMPRESSION 1000000"),
            _ => {
                let values = (0..n * n * n).map(|index| format!(" {index}.{n}"));
                format!("TDIGEST.ADD {key}{}", String::from_iter(values))
            }
        },
        large: 20,
        fuzz_commands: &[
            "TDIGEST.QUANTILE k 0 0.01 0.25 0.5 0.75 0.99 1",
            "TDIGEST.CDF k -1e308 0 1 2.5 inf",
            "TDIGEST.RANK k -1 0 1 2.5",
            "TDIGEST.BYREVRANK k 0 1 2",
            "TDIGEST.TRIMMED_MEAN k 0.1 0.9",
            "TDIGEST.MERGE copy 2 k k COMPRESSION 1",
            "TDIGEST.ADD k 1 -1.7e308 1.7e308",
            "TDIGEST.MERGE k 1 copy",
            "TDIGEST.INFO k",
            "DUMP k",
            "TDIGEST.RESET k",
            "DEL k copy",
        ],
    },
];

/// `n` new items, each after a space and before `suffix`.
fn items(n: usize, suffix: &str) -> String {
    (0..n)
        .map(|index| format!(" {n}-{index}{suffix}"))
        .collect()
}

pub(crate) const WRITE_PATTERNS: &[&str] = &[
    "(BF.ADD @B $member|BF.MADD @B [$member]|BF.LOADCHUNK @B <3..9> <10..99>)",
    "(BF.RESERVE @B 0.<0..2><1..9> (<1..9>|40000) (EXPANSION <0..3>|NONSCALING|)\
     |BF.INSERT @B (CAPACITY <1..9>|) (ERROR 0.1|) (EXPANSION <1..2>|NOCREATE|) ITEMS [$member])",
    "((CF.ADD|CF.ADDNX) @C $member|(CF.INSERT|CF.INSERTNX) @C (CAPACITY <8..20>|NOCREATE|) ITEMS [$member])",
    "(CF.RESERVE @C (<8..20>|<8..20>|40000) (BUCKETSIZE <1..4>|) (MAXITERATIONS <1..9>|) (EXPANSION <0..1>|)\
     |CF.DEL @C $member|CF.DEL @C <0..9>|CF.COMPACT @C|CF.LOADCHUNK @C <3..9> <10..99>)",
    "(CMS.INITBYDIM @M (20|20|3000) 4|CMS.INITBYPROB @M 0.1 0.1 (CELL_SIZE (1|8)|)|CMS.INCRBY @M [$member (<0..99>|<0..99>|-1)]\
     |CMS.MERGE @M 2 @M @M (WEIGHTS <0..2> (-|)1|))",
    "(TOPK.RESERVE @K <1..5> (<1..9> <1..3> (0.9|0.5|1)|)|TOPK.ADD @K [$member]|TOPK.INCRBY @K [$member <0..30>])",
    "(TDIGEST.CREATE @D (COMPRESSION <1..30>|)|TDIGEST.ADD @D [$float]|TDIGEST.ADD @D [$float]\
     |(TDIGEST.MERGE @D (1 @D|2 @D @D) (COMPRESSION <1..30>|) (OVERRIDE|)|TDIGEST.RESET @D))",
];

pub(crate) const READ_PATTERNS: &[&str] = &[
    "((BF.SCANDUMP @B|CF.SCANDUMP @C) <0..2>|TOPK.LIST @K (WITHCOUNT|)|TDIGEST.TRIMMED_MEAN @D 0.1 0.9)",
];

/// The headers of LOADCHUNK. The values of snapshots are the engine's target `value`.
pub(crate) const FUZZ_TARGETS: &[FuzzTarget] = &[
    ("bloom-header", |header| {
        let add = |bloom: &mut Bloom, item: &[u8], allowance: &mut Allowance| {
            bloom.add(item, allowance).is_ok()
        };
        fill(header, Bloom::of_header, add);
    }),
    ("cuckoo-header", |header| {
        let add = |it: &mut Cuckoo, item: &[u8], allowance: &mut Allowance| {
            at_once(it.add(item, allowance, &mut Pace::endless())).is_ok()
        };
        fill(header, Cuckoo::of_header, add);
    }),
];

/// A header that is accepted is written again as it was, and its filter has every item that it takes.
fn fill<F: Filter>(
    header: &[u8],
    of_header: fn(&[u8], &mut Allowance) -> Option<F>,
    add: fn(&mut F, &[u8], &mut Allowance) -> bool,
) {
    let allowance = &mut Allowance::default();
    let Some(mut filter) = of_header(header, allowance) else {
        return;
    };
    assert_eq!(filter.header(), header);
    let taken: alloc::vec::Vec<u8> = (0..12)
        .filter(|n| add(&mut filter, &[*n], allowance))
        .collect();
    assert!(taken.iter().all(|n| filter.contains(&[*n])));
    filter.invariants();
}
