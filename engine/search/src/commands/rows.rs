//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::key::{ACCESS, DELETE, INSERT, RO, RW, UPDATE};
use reprise_keyspace::command_spec::{at, span};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use super::{config, create, documents, explain, info, profile, search, sync, tagvals};
use crate::spelling::{self, dictionaries};
use crate::{aggregate, suggest, synonyms};

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "ft._aliasaddifnx" 3 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::alias_add_if_absent
        => "FT._ALIASADDIFNX" "2.0.0" "O(1)" "Like FT.ALIASADD, unless the alias exists. Redis sends it to replicas."
        "alias index=string";
    "ft._aliasdelifx" 2 [WRITE] [WRITE "search"] [] [DEFINES] create::alias_del_if_present
        => "FT._ALIASDELIFX" "2.0.0" "O(1)" "Like FT.ALIASDEL, if the alias exists. Redis sends it to replicas."
        "alias";
    "ft._alterifnx" -5 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::alter_if_absent
        => "FT._ALTERIFNX" "2.0.0" "O(N) with N keys, in the background." "Like FT.ALTER, unless the field exists. Redis sends it to replicas."
        "index=string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]";
    "ft._createifnx" -5 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::create_if_absent
        => "FT._CREATEIFNX" "2.0.0" "O(N) with N keys, in the background." "Like FT.CREATE, unless the index exists. Redis sends it to replicas."
        "index=string [option [option ...]] SCHEMA field [field ...]";
    "ft._dropifx" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [DEFINES WRITES_DATABASE] create::drop_if_present
        => "FT._DROPIFX" "2.0.0" "O(N) with N keys deleted." "Like FT.DROP, if the index exists. Redis sends it to replicas."
        "index=string [KEEPDOCS]";
    "ft._dropindexifx" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [DEFINES WRITES_DATABASE] create::drop_if_present
        => "FT._DROPINDEXIFX" "2.0.0" "O(N) with N keys deleted." "Like FT.DROPINDEX, if the index exists. Redis sends it to replicas."
        "index=string [DD]";
    "ft._list" 1 [READONLY] [READ SLOW "search"] [] [SCOPED] create::list
        => "FT._LIST" "2.0.0" "O(N) with N indexes." "Lists the indexes."
        "";
    "ft._sync" -2 [WRITE ADMIN NOSCRIPT] [WRITE ADMIN DANGEROUS SLOW "search"] [] [BOUND_TO_NODE READS_ALL_KEYS WRITES_ALL_KEYS] sync::sync
        => "FT._SYNC" "8.8.0" "O(N) with N definitions." "Gives a node of a cluster the definitions of another. Of Reprise."
        "action [argument [argument ...]]";
    "ft.add" -5 [WRITE DENYOOM] [WRITE "search"] [at(2, RW | ACCESS | INSERT | UPDATE)] [] documents::add
        => "FT.ADD" "1.0.0" "O(N) with N fields." "Writes a hash for an index."
        "index=string key score=double [NOSAVE] [REPLACE] [PARTIAL] [NOCREATE] [LANGUAGE language] [PAYLOAD payload] [IF condition] FIELDS field value [field value ...]" deprecated "2.0.0" "`HSET`";
    "ft.aggregate" -3 [READONLY] [READ FAST "search"] [] [QUERY] aggregate::aggregate
        => "FT.AGGREGATE" "1.1.0" "O(N log M) with N hits, and M groups or sorted rows." "Computes, filters, groups and sorts the hits of a query."
        "index=string query [VERBATIM] [SCORER scorer] [ADDSCORES] [load: LOAD count field [field ...]] [groupby: GROUPBY count [property [property ...]] [reduce: REDUCE function count [argument [argument ...]] [AS name]]] [sortby: SORTBY count property [property ...] [MAX num=integer]] [apply: APPLY expression AS name] [FILTER filter] [limit: LIMIT offset=integer num=integer] [cursor: WITHCURSOR [COUNT read-size=integer] [MAXIDLE idle-time=integer]] [params: PARAMS count name value [name value ...]] [TIMEOUT timeout=integer] [DIALECT dialect=integer]";
    "ft.aliasadd" 3 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::alias_add
        => "FT.ALIASADD" "1.0.0" "O(1)" "Gives an index a further name."
        "alias index=string";
    "ft.aliasdel" 2 [WRITE] [WRITE "search"] [] [DEFINES] create::alias_del
        => "FT.ALIASDEL" "1.0.0" "O(1)" "Removes an alias."
        "alias";
    "ft.aliaslist" 2 [READONLY] [READ "search"] [] [SCOPED] create::alias_list
        => "FT.ALIASLIST" "8.8.0" "O(N) with N aliases in the database." "Lists the aliases of an index."
        "index=string";
    "ft.aliasupdate" 3 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::alias_update
        => "FT.ALIASUPDATE" "1.0.0" "O(1)" "Lets an alias stand for an index, whatever it stood for before."
        "alias index=string";
    "ft.alter" -5 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::alter
        => "FT.ALTER" "1.0.0" "O(N) with N keys, in the background." "Adds fields to an index."
        "index=string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]";
    "ft.config" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN "search"] [] [CONFIGURES BOUND_TO_NODE] config::check
        => "FT.CONFIG" "1.0.0" "O(1)" "Reads or changes the directives of search."
        "<action: GET | HELP | SET> option [value]" deprecated "8.0.0" "`CONFIG GET` and `CONFIG SET`";
    "ft.create" -3 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] create::create
        => "FT.CREATE" "1.0.0" "O(N) with N keys, in the background." "Creates an index of hashes or JSON documents."
        "index=string [on: ON <data-type: HASH | JSON>] [prefixes: PREFIX count prefix [prefix ...]] [FILTER filter] [LANGUAGE language] [LANGUAGE_FIELD language-field] [SCORE score=double] [SCORE_FIELD score-field] [PAYLOAD_FIELD payload-field] [MAXTEXTFIELDS] [TEMPORARY seconds=integer] [NOOFFSETS] [NOHL] [NOFIELDS] [NOFREQS] [stop-words: STOPWORDS count [word [word ...]]] [SKIPINITIALSCAN] SCHEMA field [field ...]";
    "ft.cursor" -4 [READONLY] [READ "search"] [] [SCOPED] aggregate::cursor
        => "FT.CURSOR" "1.1.0" "O(N) with N rows read." "Reads the next rows of an aggregation, or closes its cursor."
        "<action: READ | DEL | GC> index=string cursor-id=integer [COUNT read-size=integer]";
    "ft.del" -3 [WRITE] [WRITE "search"] [at(2, RW | DELETE)] [] documents::delete
        => "FT.DEL" "1.0.0" "O(1)" "Deletes a key of an index."
        "index=string key [DD]" deprecated "2.0.0" "`DEL`";
    "ft.dictadd" -3 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] dictionaries::add
        => "FT.DICTADD" "1.4.0" "O(log N) for each word, with N words in the dictionary." "Adds words to a dictionary for FT.SPELLCHECK."
        "dict term [term ...]";
    "ft.dictdel" -3 [WRITE] [WRITE "search"] [] [DEFINES] dictionaries::delete
        => "FT.DICTDEL" "1.4.0" "O(log N) for each word, with N words in the dictionary." "Deletes words from a dictionary."
        "dict term [term ...]";
    "ft.dictdump" 2 [READONLY] [READ "search"] [] [SCOPED] dictionaries::dump
        => "FT.DICTDUMP" "1.4.0" "O(N) with N words." "Lists the words of a dictionary."
        "dict";
    "ft.drop" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [DEFINES WRITES_DATABASE] create::drop_index
        => "FT.DROP" "1.0.0" "O(N) with N keys deleted." "Drops an index and deletes its keys."
        "index=string [KEEPDOCS]" deprecated "2.0.0" "`FT.DROPINDEX`";
    "ft.dropindex" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [DEFINES WRITES_DATABASE] create::drop_index
        => "FT.DROPINDEX" "2.0.0" "O(N) with N keys deleted." "Drops an index; with DD, deletes its keys, too."
        "index=string [DD]";
    "ft.explain" -3 [READONLY] [READ "search"] [] [SCOPED] explain::explain
        => "FT.EXPLAIN" "1.0.0" "O(N) with N the length of the query." "Shows how a query is understood."
        "index=string query [DIALECT dialect=integer]";
    "ft.explaincli" -3 [READONLY] [READ "search"] [] [SCOPED] explain::explain_cli
        => "FT.EXPLAINCLI" "1.0.0" "O(N) with N the length of the query." "Like FT.EXPLAIN, line by line."
        "index=string query [DIALECT dialect=integer]";
    "ft.get" 3 [READONLY] [READ "search"] [at(2, RO | ACCESS)] [] documents::get
        => "FT.GET" "1.0.0" "O(N) with N fields." "Reads a key of an index."
        "index=string key" deprecated "2.0.0" "`HGETALL`";
    "ft.hybrid" -4 [READONLY] [READ "search"] [] [QUERY] aggregate::hybrid::hybrid
        => "FT.HYBRID" "8.4.0" "O(N + M) with N the work of the query, and M that of the search for the vector." "Ranks documents by a query and by a vector together."
        "index=string [subqueries=integer] <search: SEARCH query [SCORER scorer] [YIELD_SCORE_AS name]> <vsim: VSIM field vector [knn: KNN count K k=integer [EF_RUNTIME ef-runtime=integer]] [range: RANGE count RADIUS radius=double [EPSILON epsilon=double]] [FILTER query] [YIELD_SCORE_AS name]> [combine: COMBINE <method: RRF | LINEAR> count [CONSTANT constant=double] [ALPHA alpha=double] [BETA beta=double] [WINDOW window=integer] [YIELD_SCORE_AS name]] [load: LOAD count field [field ...]] [groupby: GROUPBY count [property [property ...]] [reduce: REDUCE function count [argument [argument ...]] [AS name]]] [sortby: SORTBY count property [property ...] [MAX num=integer]] [apply: APPLY expression AS name] [FILTER filter] [limit: LIMIT offset=integer num=integer] [params: PARAMS count name value [name value ...]] [EXPLAINSCORE] [TIMEOUT timeout=integer]";
    "ft.info" 2 [READONLY] [READ "search"] [] [QUERY] info::info
        => "FT.INFO" "1.0.0" "O(1), or O(N) with N documents if some may be hidden." "Describes an index."
        "index=string";
    "ft.mget" -3 [READONLY] [READ "search"] [span(2, -1, 1, RO | ACCESS)] [] documents::get_many
        => "FT.MGET" "1.0.0" "O(N) with N fields in all." "Reads keys of an index."
        "index=string key [key ...]" deprecated "2.0.0" "`HGETALL`";
    "ft.profile" -5 [READONLY] [READ "search"] [] [QUERY] profile::profile
        => "FT.PROFILE" "2.2.0" "O(N) with N the work of the query." "Runs a query, and shows how many documents each of its parts has matched."
        "index=string <kind: SEARCH | AGGREGATE> [LIMITED] QUERY query [option [option ...]]";
    "ft.search" -3 [READONLY] [READ "search"] [] [QUERY] search::search
        => "FT.SEARCH" "1.0.0" "O(N) with N documents that have the query's terms." "Finds keys by their text, tags, numbers, places and vectors."
        "index=string query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES] [WITHPAYLOADS] [WITHSORTKEYS] [filter: FILTER numeric-field min max] [geo-filter: GEOFILTER geo-field longitude=double latitude=double radius=double unit] [in-keys: INKEYS count name [name ...]] [in-fields: INFIELDS count field [field ...]] [return: RETURN count identifier [identifier ...]] [summarize: SUMMARIZE [fields: FIELDS count field [field ...]] [FRAGS fragments=integer] [LEN words=integer] [SEPARATOR separator]] [highlight: HIGHLIGHT [fields: FIELDS count field [field ...]] [tags: TAGS open close]] [SLOP slop=integer] [TIMEOUT timeout=integer] [INORDER] [LANGUAGE language] [SCORER scorer] [EXPLAINSCORE] [PAYLOAD payload] [sort-by: SORTBY field [order: ASC | DESC]] [limit: LIMIT offset=integer count] [params: PARAMS count name value [name value ...]] [DIALECT dialect=integer]";
    "ft.spellcheck" -3 [READONLY] [READ "search"] [] [QUERY] spelling::spellcheck
        => "FT.SPELLCHECK" "1.4.0" "O(N) for each unknown word, with N words in the index." "Suggests words for those of a query that no document has."
        "index=string query [DISTANCE distance=integer] [terms: TERMS <inclusion: INCLUDE | EXCLUDE> dictionary] [DIALECT dialect=integer]";
    "ft.sugadd" -4 [WRITE DENYOOM] [WRITE "search"] [at(1, RW | INSERT | UPDATE)] [] suggest::commands::add
        => "FT.SUGADD" "1.0.0" "O(log N) with N suggestions." "Adds a suggestion, or changes its score."
        "key string score=double [INCR] [PAYLOAD payload]";
    "ft.sugdel" 3 [WRITE] [WRITE "search"] [at(1, RW | DELETE)] [] suggest::commands::delete
        => "FT.SUGDEL" "1.0.0" "O(log N) with N suggestions." "Deletes a suggestion."
        "key string";
    "ft.sugget" -3 [READONLY] [READ "search"] [at(1, RO | ACCESS)] [] suggest::commands::get
        => "FT.SUGGET" "1.0.0" "O(log N + M) with N suggestions, of which M have the prefix." "Finds the best suggestions for a prefix."
        "key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max=integer]";
    "ft.suglen" 2 [READONLY] [READ "search"] [at(1, RO)] [] suggest::commands::len
        => "FT.SUGLEN" "1.0.0" "O(1)" "Counts suggestions."
        "key";
    "ft.syndump" 2 [READONLY] [READ "search"] [] [SCOPED] synonyms::dump
        => "FT.SYNDUMP" "1.2.0" "O(N) with N synonyms." "Lists the synonyms of an index, with their groups."
        "index=string";
    "ft.synupdate" -4 [WRITE DENYOOM] [WRITE "search"] [] [DEFINES] synonyms::update
        => "FT.SYNUPDATE" "1.2.0" "O(log N) for each word, with N synonyms." "Adds words to a group of synonyms."
        "index=string group [SKIPINITIALSCAN] term [term ...]";
    "ft.tagvals" 3 [READONLY] [READ SLOW DANGEROUS "search"] [] [QUERY] tagvals::tagvals
        => "FT.TAGVALS" "1.0.0" "O(N) with N tags." "Lists the tags of a field."
        "index=string field";
};
