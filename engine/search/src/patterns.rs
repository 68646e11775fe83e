//! Commands for the simulator. The indexes cover the hashes and documents that other patterns write.

pub(crate) const WRITES: &[&str] = &[
    "(FT.CREATE|FT.CREATE|FT._CREATEIFNX) ix<0..1> PREFIX 1 @@ (SKIPINITIALSCAN|||) (STOPWORDS 1 v1|) SCHEMA m0 TEXT (SORTABLE|) m1 TAG (INDEXMISSING|) (m2 NUMERIC|) (0 VECTOR (FLAT|HNSW) 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2|)",
    "FT.CREATE ix<1..2> ON JSON PREFIX 1 @@ SCHEMA $.s AS m0 TEXT $..s AS m1 TAG $.o.n AS m2 NUMERIC ($.v AS 0 VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE|)",
    "(FT.ALTER|FT._ALTERIFNX) ix0 SCHEMA ADD m<3..9> (TEXT|TAG SORTABLE)",
    "((FT.DROPINDEX|FT._DROPINDEXIFX) ix<0..2> (DD||||)|(FT.DROP|FT._DROPIFX) ix<0..9> (KEEPDOCS|))",
    "((FT.ALIASADD|FT._ALIASADDIFNX|FT.ALIASUPDATE) alias<0..1> ix<0..2>|(FT.ALIASDEL|FT._ALIASDELIFX) alias<0..1>)",
    "FT.ADD ix<0..2> @h (1|0.5) (REPLACE|REPLACE PARTIAL|) (LANGUAGE german|) FIELDS m0 v<0..3>",
    "FT.DEL ix<0..2> @h",
    "FT.SUGADD @U (word|Word|other)<0..30> $float (INCR|) (PAYLOAD $value|)",
    "FT.SUGDEL @U (word|Word|other)<0..30>",
    "FT.SYNUPDATE ix<0..2> g<0..1> v<0..3> v<0..3>",
    "(FT.DICTADD|FT.DICTDEL) words<0..1> w<0..3> (w<0..3>|)",
];

pub(crate) const READS: &[&str] = &[
    r"FT.SEARCH (ix<0..2>|alias0) (*|v<0..3>|tt*|-\@m1:{<0..9>}) (SORTBY m0|WITHSCORES|NOCONTENT|)",
    r"FT.SEARCH ix0 *=>\[KNN\ 2\ \@0\ \$v\] PARAMS 2 v v<0..3> DIALECT 2",
    "(FT.INFO ix<0..2>|FT._LIST)",
    r"FT.AGGREGATE ix<0..2> * LOAD 1 m1 GROUPBY 1 \@m1 REDUCE COUNT 0 (WITHCURSOR COUNT 1 MAXIDLE 100|)",
    "(FT.TAGVALS ix<0..2> m1|FT.SPELLCHECK ix<0..2> v9)",
    "(FT.GET ix<0..2> @h|FT.MGET ix<0..2> @h @h)",
    "FT.SUGGET @U (w|word1|ot) (FUZZY|) (WITHSCORES|) (MAX <1..50>|)",
];
