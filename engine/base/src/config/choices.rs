//! Values of directives that are one of a few words.

/// Defines an enumeration with its words, in the order in which error messages list them. A value may have several
/// words; CONFIG GET shows the first. Error messages do not name the words after a semicolon, which Redis lacks.
#[macro_export]
macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident {
        $($(#[$doc:meta])* $variant:ident = $word:literal $(| $also:literal)*,)*
        $(; $($later:ident = $later_word:literal,)*)?
    } )*) => {$(
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $( $(#[$doc])* #[doc = concat!("`", $word, "`")] $variant, )*
            $($( #[doc = concat!("`", $later_word, "`")] $later, )*)?
        }

        impl $name {
            /// The words that Redis has.
            pub const WORDS: &'static [(&'static str, $name)] =
                &[$( ($word, $name::$variant), $( ($also, $name::$variant), )* )*];
            /// The other words.
            pub const LATER_WORDS: &'static [(&'static str, $name)] =
                &[$($( ($later_word, $name::$later), )*)?];

            /// The value's word.
            pub fn word(self) -> &'static str {
                match self {
                    $( $name::$variant => $word, )*
                    $($( $name::$later => $later_word, )*)?
                }
            }
        }
    )*};
}

choices! {
    /// What a new series does with a second sample of the same time.
    DuplicatePolicy { Block = "block", First = "first", Last = "last", Min = "min", Max = "max", Sum = "sum", }

    /// Which keys are evicted when `maxmemory` is reached.
    MaxmemoryPolicy {
        VolatileLru = "volatile-lru",
        VolatileLfu = "volatile-lfu",
        VolatileRandom = "volatile-random",
        VolatileTtl = "volatile-ttl",
        AllkeysLru = "allkeys-lru",
        AllkeysLfu = "allkeys-lfu",
        AllkeysRandom = "allkeys-random",
        NoEviction = "noeviction",
        ;
        AllkeysAdaptive = "allkeys-adaptive",
        VolatileAdaptive = "volatile-adaptive",
        AllkeysLrm = "allkeys-lrm",
        VolatileLrm = "volatile-lrm",
    }

    /// Which server must be able to read hashes with expiring fields in snapshots and DUMP payloads.
    RdbCompatibility { Redis = "redis", Valkey = "valkey", }

    /// How a new series keeps its samples.
    SeriesEncoding { Compressed = "compressed", Uncompressed = "uncompressed", }
}

impl MaxmemoryPolicy {
    /// The policy of Redis that is nearest to this one: for an adaptive policy, LRU on the same keys.
    pub fn without_adaptation(self) -> MaxmemoryPolicy {
        match self {
            MaxmemoryPolicy::AllkeysAdaptive => MaxmemoryPolicy::AllkeysLru,
            MaxmemoryPolicy::VolatileAdaptive => MaxmemoryPolicy::VolatileLru,
            other => other,
        }
    }
}
