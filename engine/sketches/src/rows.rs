//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.
//!
//! Unlike Redis's, the keys say which permission they need, and `CMS.MERGE` names its sources.

use reprise_keyspace::command_spec::key::{ACCESS, DELETE, INSERT, RO, RW, UPDATE};
use reprise_keyspace::command_spec::{at, numbered};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use crate::bloom::{Bloom, commands as bf};
use crate::count_min::commands as cms;
use crate::cuckoo::{Cuckoo, commands as cf};
use crate::filter;
use crate::t_digest::commands as tdigest;
use crate::top_k::commands as topk;

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "bf.add" 3 [WRITE DENYOOM] [WRITE "bloom"] [at(1, RW | INSERT)] [QUICK] bf::add
        => "BF.ADD" "1.0.0" "O(F·K) with F sub-filters and K hash functions." "Adds an item to a Bloom filter, which is created if it does not exist."
        "key item";
    "bf.card" 2 [READONLY FAST] [READ FAST "bloom"] [at(1, RO)] [] bf::card
        => "BF.CARD" "2.4.4" "O(1)" "Counts the items that were new to a Bloom filter."
        "key";
    "bf.debug" -1 [READONLY FAST] [READ "bloom"] [at(1, RO)] [] bf::debug
        => "BF.DEBUG" "1.0.0" "O(F) with F sub-filters." "Describes the sub-filters of a Bloom filter."
        "key";
    "bf.exists" 3 [READONLY FAST] [READ "bloom"] [at(1, RO)] [] filter::exists::<Bloom>
        => "BF.EXISTS" "1.0.0" "O(F·K) with F sub-filters and K hash functions." "Tells whether an item may be in a Bloom filter."
        "key item";
    "bf.info" -2 [READONLY FAST] [READ FAST "bloom"] [at(1, RO)] [] bf::info
        => "BF.INFO" "1.0.0" "O(F) with F sub-filters." "Describes a Bloom filter."
        "key [single_value: CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]";
    "bf.insert" -4 [WRITE DENYOOM] [WRITE "bloom"] [at(1, RW | INSERT)] [] bf::insert
        => "BF.INSERT" "1.0.0" "O(F·K) with F sub-filters and K hash functions, for each item." "Adds items to a Bloom filter, with the settings for a new one."
        "key [CAPACITY capacity=integer] [ERROR error=double] [EXPANSION expansion=integer] [NOCREATE] [NONSCALING] ITEMS item [item ...]";
    "bf.loadchunk" 4 [WRITE DENYOOM] [WRITE "bloom"] [at(1, RW | UPDATE)] [] bf::loadchunk
        => "BF.LOADCHUNK" "1.0.0" "O(N) with N bytes in the chunk." "Restores a chunk of a Bloom filter that BF.SCANDUMP has given."
        "key iterator=integer data";
    "bf.madd" -3 [WRITE DENYOOM] [WRITE "bloom"] [at(1, RW | INSERT)] [] bf::madd
        => "BF.MADD" "1.0.0" "O(F·K) with F sub-filters and K hash functions, for each item." "Adds items to a Bloom filter, which is created if it does not exist."
        "key item [item ...]";
    "bf.mexists" -3 [READONLY FAST] [READ "bloom"] [at(1, RO)] [] filter::mexists::<Bloom>
        => "BF.MEXISTS" "1.0.0" "O(F·K) with F sub-filters and K hash functions, for each item." "Tells for each item whether it may be in a Bloom filter."
        "key item [item ...]";
    "bf.reserve" -4 [WRITE DENYOOM] [WRITE FAST "bloom"] [at(1, RW | INSERT)] [] bf::reserve
        => "BF.RESERVE" "1.0.0" "O(1)" "Creates an empty Bloom filter."
        "key error_rate=double capacity=integer [EXPANSION expansion=integer] [NONSCALING]";
    "bf.scandump" 3 [READONLY FAST] [READ "bloom"] [at(1, RO | ACCESS)] [] bf::scandump
        => "BF.SCANDUMP" "1.0.0" "O(N) with N bytes in the chunk." "Reads a Bloom filter chunk by chunk."
        "key iterator=integer";

    "cf.add" 3 [WRITE DENYOOM] [WRITE "cuckoo"] [at(1, RW | INSERT)] [QUICK] cf::add::<false>
        => "CF.ADD" "1.0.0" "O(F + I) with F sub-filters and up to I iterations." "Adds an item to a cuckoo filter, which is created if it does not exist."
        "key item";
    "cf.addnx" 3 [WRITE DENYOOM] [WRITE "cuckoo"] [at(1, RW | INSERT)] [QUICK] cf::add::<true>
        => "CF.ADDNX" "1.0.0" "O(F + I) with F sub-filters and up to I iterations." "Adds an item to a cuckoo filter, unless that seems to have it."
        "key item";
    "cf.compact" -1 [WRITE FAST] [READ "cuckoo"] [at(1, RW | UPDATE)] [] cf::compact
        => "CF.COMPACT" "1.0.0" "O(N·F) with N slots and F sub-filters." "Frees the sub-filters of a cuckoo filter that deletions have made needless."
        "key";
    "cf.count" 3 [READONLY FAST] [READ "cuckoo"] [at(1, RO)] [] cf::count
        => "CF.COUNT" "1.0.0" "O(F) with F sub-filters." "Estimates how often an item is in a cuckoo filter."
        "key item";
    "cf.debug" -1 [READONLY FAST] [READ "cuckoo"] [at(1, RO)] [] cf::debug
        => "CF.DEBUG" "1.0.0" "O(1)" "Describes a cuckoo filter in one text."
        "key";
    "cf.del" 3 [WRITE FAST] [WRITE "cuckoo"] [at(1, RW | DELETE)] [] cf::del
        => "CF.DEL" "1.0.0" "O(F) with F sub-filters, and now and then a compaction." "Removes an item from a cuckoo filter once."
        "key item";
    "cf.exists" 3 [READONLY FAST] [READ "cuckoo"] [at(1, RO)] [] filter::exists::<Cuckoo>
        => "CF.EXISTS" "1.0.0" "O(F) with F sub-filters." "Tells whether an item may be in a cuckoo filter."
        "key item";
    "cf.info" 2 [READONLY FAST] [READ FAST "cuckoo"] [at(1, RO)] [] cf::info
        => "CF.INFO" "1.0.0" "O(1)" "Describes a cuckoo filter."
        "key";
    "cf.insert" -4 [WRITE DENYOOM] [WRITE "cuckoo"] [at(1, RW | INSERT)] [] cf::insert::<false>
        => "CF.INSERT" "1.0.0" "O(F + I) with F sub-filters and up to I iterations, for each item." "Adds items to a cuckoo filter, with the capacity for a new one."
        "key [CAPACITY capacity=integer] [NOCREATE] ITEMS item [item ...]";
    "cf.insertnx" -4 [WRITE DENYOOM] [WRITE "cuckoo"] [at(1, RW | INSERT)] [] cf::insert::<true>
        => "CF.INSERTNX" "1.0.0" "O(F + I) with F sub-filters and up to I iterations, for each item." "Adds those items to a cuckoo filter that it does not seem to have."
        "key [CAPACITY capacity=integer] [NOCREATE] ITEMS item [item ...]";
    "cf.loadchunk" 4 [WRITE DENYOOM] [WRITE "cuckoo"] [at(1, RW | UPDATE)] [] cf::loadchunk
        => "CF.LOADCHUNK" "1.0.0" "O(N) with N bytes in the chunk." "Restores a chunk of a cuckoo filter that CF.SCANDUMP has given."
        "key iterator=integer data";
    "cf.mexists" -3 [READONLY FAST] [READ "cuckoo"] [at(1, RO)] [] filter::mexists::<Cuckoo>
        => "CF.MEXISTS" "1.0.0" "O(F) with F sub-filters, for each item." "Tells for each item whether it may be in a cuckoo filter."
        "key item [item ...]";
    "cf.reserve" -3 [WRITE DENYOOM] [WRITE FAST "cuckoo"] [at(1, RW | INSERT)] [] cf::reserve
        => "CF.RESERVE" "1.0.0" "O(1)" "Creates an empty cuckoo filter."
        "key capacity=integer [BUCKETSIZE bucketsize=integer] [MAXITERATIONS maxiterations=integer] [EXPANSION expansion=integer]";
    "cf.scandump" 3 [READONLY FAST] [READ "cuckoo"] [at(1, RO | ACCESS)] [] cf::scandump
        => "CF.SCANDUMP" "1.0.0" "O(N) with N bytes in the chunk." "Reads a cuckoo filter chunk by chunk."
        "key iterator=integer";

    "cms.incrby" -4 [WRITE DENYOOM] [WRITE "cms"] [at(1, RW | ACCESS | UPDATE)] [] cms::incrby
        => "CMS.INCRBY" "2.0.0" "O(D) with the depth D, for each item." "Adds to the counts of items in a count-min sketch."
        "key item increment [item increment ...]";
    "cms.info" 2 [READONLY] [READ FAST "cms"] [at(1, RO)] [] cms::info
        => "CMS.INFO" "2.0.0" "O(1)" "Describes a count-min sketch."
        "key";
    "cms.initbydim" -4 [WRITE DENYOOM] [WRITE FAST "cms"] [at(1, RW | INSERT)] [] cms::initbydim
        => "CMS.INITBYDIM" "2.0.0" "O(1)" "Creates a count-min sketch with a width and a depth."
        "key width=integer depth=integer [CELL_SIZE bytes=integer]";
    "cms.initbyprob" -4 [WRITE DENYOOM] [WRITE FAST "cms"] [at(1, RW | INSERT)] [] cms::initbyprob
        => "CMS.INITBYPROB" "2.0.0" "O(1)" "Creates a count-min sketch for an error and the probability of exceeding it."
        "key error=double probability=double [CELL_SIZE bytes=integer]";
    "cms.merge" -4 [WRITE DENYOOM] [WRITE "cms"] [at(1, RW | UPDATE), numbered(2, RO | ACCESS)] [] cms::merge
        => "CMS.MERGE" "2.0.0" "O(N·S) with N counters and S sources." "Sets a count-min sketch to the weighted sum of others."
        "destination numkeys=integer source [source ...] [WEIGHTS weight=integer [weight=integer ...]]";
    "cms.query" -3 [READONLY] [READ "cms"] [at(1, RO | ACCESS)] [] cms::query
        => "CMS.QUERY" "2.0.0" "O(D) with the depth D, for each item." "Estimates the counts of items in a count-min sketch."
        "key item [item ...]";

    "tdigest.add" -3 [WRITE DENYOOM] [WRITE "tdigest"] [at(1, RW | INSERT)] [] tdigest::add
        => "TDIGEST.ADD" "2.4.0" "O(C + N log N) with the compression C and N values." "Adds observations to a t-digest."
        "key value=double [value=double ...]";
    "tdigest.byrank" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::by_rank::<false>
        => "TDIGEST.BYRANK" "2.4.0" "O(C) with the compression C, for each rank." "Estimates the observations with these ranks, counted from the least."
        "key rank=integer [rank=integer ...]";
    "tdigest.byrevrank" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::by_rank::<true>
        => "TDIGEST.BYREVRANK" "2.4.0" "O(C) with the compression C, for each rank." "Estimates the observations with these ranks, counted from the greatest."
        "key reverse_rank=integer [reverse_rank=integer ...]";
    "tdigest.cdf" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::cdf
        => "TDIGEST.CDF" "2.4.0" "O(C) with the compression C, for each value." "Estimates for each value the share of observations below it."
        "key value=double [value=double ...]";
    "tdigest.create" -2 [WRITE DENYOOM] [WRITE FAST "tdigest"] [at(1, RW | INSERT)] [] tdigest::create
        => "TDIGEST.CREATE" "2.4.0" "O(1)" "Creates an empty t-digest."
        "key [COMPRESSION compression=integer]";
    "tdigest.info" 2 [READONLY] [READ FAST "tdigest"] [at(1, RO)] [] tdigest::info
        => "TDIGEST.INFO" "2.4.0" "O(1)" "Describes a t-digest."
        "key";
    "tdigest.max" 2 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::end::<true>
        => "TDIGEST.MAX" "2.4.0" "O(1)" "Reads the greatest observation of a t-digest."
        "key";
    "tdigest.merge" -4 [WRITE DENYOOM MOVABLE_KEYS] [WRITE "tdigest"] [at(1, RW | UPDATE), numbered(2, RO | ACCESS)] [] tdigest::merge
        => "TDIGEST.MERGE" "2.4.0" "O(C·S) with the compression C and S sources." "Adds the observations of t-digests to another."
        "destination-key=key numkeys=integer source-key=key [source-key=key ...] [COMPRESSION compression=integer] [OVERRIDE]";
    "tdigest.min" 2 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::end::<false>
        => "TDIGEST.MIN" "2.4.0" "O(1)" "Reads the least observation of a t-digest."
        "key";
    "tdigest.quantile" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::quantile
        => "TDIGEST.QUANTILE" "2.4.0" "O(C) with the compression C, for each quantile." "Estimates quantiles of the observations."
        "key quantile=double [quantile=double ...]";
    "tdigest.rank" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::rank::<false>
        => "TDIGEST.RANK" "2.4.0" "O(C) with the compression C, for each value." "Estimates for each value how many observations are less."
        "key value=double [value=double ...]";
    "tdigest.reset" 2 [WRITE DENYOOM] [WRITE FAST "tdigest"] [at(1, RW | DELETE)] [] tdigest::reset
        => "TDIGEST.RESET" "2.4.0" "O(1)" "Removes all observations of a t-digest."
        "key";
    "tdigest.revrank" -3 [READONLY] [READ FAST "tdigest"] [at(1, RO | ACCESS)] [] tdigest::rank::<true>
        => "TDIGEST.REVRANK" "2.4.0" "O(C) with the compression C, for each value." "Estimates for each value how many observations are greater."
        "key value=double [value=double ...]";
    "tdigest.trimmed_mean" 4 [READONLY] [READ "tdigest"] [at(1, RO | ACCESS)] [] tdigest::trimmed_mean
        => "TDIGEST.TRIMMED_MEAN" "2.4.0" "O(C) with the compression C." "Estimates the mean of the observations between two quantiles."
        "key low_cut_quantile=double high_cut_quantile=double";

    "topk.add" -3 [WRITE DENYOOM] [WRITE "topk"] [at(1, RW | ACCESS | UPDATE)] [] topk::add
        => "TOPK.ADD" "2.0.0" "O(D + K) with the depth D and K listed items, for each item." "Counts items in a top-k sketch, and tells which they expel from its list."
        "key item [item ...]";
    "topk.count" -3 [READONLY] [READ "topk"] [at(1, RO | ACCESS)] [] topk::count
        => "TOPK.COUNT" "2.0.0" "O(D + K) with the depth D and K listed items, for each item." "Estimates the counts of items in a top-k sketch."
        "key item [item ...]";
    "topk.incrby" -4 [WRITE DENYOOM] [WRITE "topk"] [at(1, RW | ACCESS | UPDATE)] [] topk::incrby
        => "TOPK.INCRBY" "2.0.0" "O(D + K) with the depth D and K listed items, and O(1) for each count that decays, for each item." "Adds to the counts of items in a top-k sketch, and tells which they expel from its list."
        "key item increment [item increment ...]";
    "topk.info" 2 [READONLY] [READ FAST "topk"] [at(1, RO)] [] topk::info
        => "TOPK.INFO" "2.0.0" "O(1)" "Describes a top-k sketch."
        "key";
    "topk.list" -2 [READONLY] [READ "topk"] [at(1, RO | ACCESS)] [] topk::list
        => "TOPK.LIST" "2.0.0" "O(K log K) with K listed items." "Lists the most frequent items of a top-k sketch."
        "key [WITHCOUNT]";
    "topk.query" -3 [READONLY] [READ "topk"] [at(1, RO)] [] topk::query
        => "TOPK.QUERY" "2.0.0" "O(K) with K listed items, for each item." "Tells for each item whether it is among the most frequent."
        "key item [item ...]";
    "topk.reserve" -3 [WRITE DENYOOM] [WRITE FAST "topk"] [at(1, RW | INSERT)] [] topk::reserve
        => "TOPK.RESERVE" "2.0.0" "O(1)" "Creates an empty top-k sketch."
        "key topk=integer [params: width=integer depth=integer decay=double]";
};
