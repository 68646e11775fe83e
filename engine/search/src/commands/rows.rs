//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::tip;
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use super::{config, create, explain, info, profile, search, sync, tagvals};

pub const COMMANDS: &[ModuleCommand] = module_commands! {
    "ft._aliasaddifnx" 3 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::alias_add_if_absent
        => "FT._ALIASADDIFNX" "2.0.0" "O(1)" "Like FT.ALIASADD, unless the alias exists. Redis sends it to replicas."
        "alias index=string";
    "ft._aliasdelifx" 2 [WRITE] [WRITE "search"] [] [tip::DEFINES] create::alias_del_if_present
        => "FT._ALIASDELIFX" "2.0.0" "O(1)" "Like FT.ALIASDEL, if the alias exists. Redis sends it to replicas."
        "alias";
    "ft._alterifnx" -5 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::alter_if_absent
        => "FT._ALTERIFNX" "2.0.0" "O(N) with N keys, in the background." "Like FT.ALTER, unless the field exists. Redis sends it to replicas."
        "index=string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]";
    "ft._createifnx" -5 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::create_if_absent
        => "FT._CREATEIFNX" "2.0.0" "O(N) with N keys, in the background." "Like FT.CREATE, unless the index exists. Redis sends it to replicas."
        "index=string [option [option ...]] SCHEMA field [field ...]";
    "ft._dropifx" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [tip::DEFINES, tip::WRITES_DATABASE] create::drop_if_present
        => "FT._DROPIFX" "2.0.0" "O(N) with N keys deleted." "Like FT.DROP, if the index exists. Redis sends it to replicas."
        "index=string [KEEPDOCS]";
    "ft._dropindexifx" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [tip::DEFINES, tip::WRITES_DATABASE] create::drop_if_present
        => "FT._DROPINDEXIFX" "2.0.0" "O(N) with N keys deleted." "Like FT.DROPINDEX, if the index exists. Redis sends it to replicas."
        "index=string [DD]";
    "ft._list" 1 [READONLY] [READ SLOW "search"] [] [] create::list
        => "FT._LIST" "2.0.0" "O(N) with N indexes." "Lists the indexes."
        "";
    "ft._sync" -2 [WRITE ADMIN NOSCRIPT] [WRITE ADMIN DANGEROUS SLOW "search"] [] [tip::BOUND_TO_NODE] sync::sync
        => "FT._SYNC" "8.8.0" "O(N) with N definitions." "Gives a node of a cluster the definitions of another. Of Reprise."
        "action [argument [argument ...]]";
    "ft.aliasadd" 3 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::alias_add
        => "FT.ALIASADD" "1.0.0" "O(1)" "Gives an index a further name."
        "alias index=string";
    "ft.aliasdel" 2 [WRITE] [WRITE "search"] [] [tip::DEFINES] create::alias_del
        => "FT.ALIASDEL" "1.0.0" "O(1)" "Removes an alias."
        "alias";
    "ft.aliaslist" 2 [READONLY] [READ "search"] [] [] create::alias_list
        => "FT.ALIASLIST" "8.8.0" "O(N) with N aliases in the database." "Lists the aliases of an index."
        "index=string";
    "ft.aliasupdate" 3 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::alias_update
        => "FT.ALIASUPDATE" "1.0.0" "O(1)" "Lets an alias stand for an index, whatever it stood for before."
        "alias index=string";
    "ft.alter" -5 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::alter
        => "FT.ALTER" "1.0.0" "O(N) with N keys, in the background." "Adds fields to an index."
        "index=string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]";
    "ft.config" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN "search"] [] [tip::CONFIGURES, tip::BOUND_TO_NODE] config::config
        => "FT.CONFIG" "1.0.0" "O(1)" "Reads or changes the directives of search."
        "<action: GET | HELP | SET> option [value]" deprecated "8.0.0" "`CONFIG GET` and `CONFIG SET`";
    "ft.create" -3 [WRITE DENYOOM] [WRITE "search"] [] [tip::DEFINES] create::create
        => "FT.CREATE" "1.0.0" "O(N) with N keys, in the background." "Creates an index of hashes or JSON documents."
        "index=string [on: ON <data-type: HASH | JSON>] [prefixes: PREFIX count prefix [prefix ...]] [FILTER filter] [LANGUAGE language] [LANGUAGE_FIELD language-field] [SCORE score=double] [SCORE_FIELD score-field] [PAYLOAD_FIELD payload-field] [MAXTEXTFIELDS] [TEMPORARY seconds=integer] [NOOFFSETS] [NOHL] [NOFIELDS] [NOFREQS] [stop-words: STOPWORDS count [word [word ...]]] [SKIPINITIALSCAN] SCHEMA field [field ...]";
    "ft.drop" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [tip::DEFINES, tip::WRITES_DATABASE] create::drop_index
        => "FT.DROP" "1.0.0" "O(N) with N keys deleted." "Drops an index and deletes its keys."
        "index=string [KEEPDOCS]" deprecated "2.0.0" "`FT.DROPINDEX`";
    "ft.dropindex" -2 [WRITE] [WRITE SLOW DANGEROUS "search"] [] [tip::DEFINES, tip::WRITES_DATABASE] create::drop_index
        => "FT.DROPINDEX" "2.0.0" "O(N) with N keys deleted." "Drops an index; with DD, deletes its keys, too."
        "index=string [DD]";
    "ft.explain" -3 [READONLY] [READ "search"] [] [] explain::explain
        => "FT.EXPLAIN" "1.0.0" "O(N) with N the length of the query." "Shows how a query is understood."
        "index=string query [DIALECT dialect=integer]";
    "ft.explaincli" -3 [READONLY] [READ "search"] [] [] explain::explain_cli
        => "FT.EXPLAINCLI" "1.0.0" "O(N) with N the length of the query." "Like FT.EXPLAIN, line by line."
        "index=string query [DIALECT dialect=integer]";
    "ft.info" 2 [READONLY] [READ "search"] [] [tip::QUERY] info::info
        => "FT.INFO" "1.0.0" "O(1), or O(N) with N documents if some may be hidden." "Describes an index."
        "index=string";
    "ft.profile" -5 [READONLY] [READ "search"] [] [tip::QUERY] profile::profile
        => "FT.PROFILE" "2.2.0" "That of the query." "Runs a query, and shows how many documents each of its parts has matched."
        "index=string <kind: SEARCH | AGGREGATE> [LIMITED] QUERY query [option [option ...]]";
    "ft.search" -3 [READONLY] [READ "search"] [] [tip::QUERY] search::search
        => "FT.SEARCH" "1.0.0" "O(N) with N documents that have the query's terms." "Finds keys by their text, tags, numbers, places and vectors."
        "index=string query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES] [WITHPAYLOADS] [WITHSORTKEYS] [filter: FILTER numeric-field min max] [geo-filter: GEOFILTER geo-field longitude=double latitude=double radius=double unit] [in-keys: INKEYS count name [name ...]] [in-fields: INFIELDS count field [field ...]] [return: RETURN count identifier [identifier ...]] [summarize: SUMMARIZE [fields: FIELDS count field [field ...]] [FRAGS fragments=integer] [LEN words=integer] [SEPARATOR separator]] [highlight: HIGHLIGHT [fields: FIELDS count field [field ...]] [tags: TAGS open close]] [SLOP slop=integer] [TIMEOUT timeout=integer] [INORDER] [LANGUAGE language] [SCORER scorer] [EXPLAINSCORE] [PAYLOAD payload] [sort-by: SORTBY field [order: ASC | DESC]] [limit: LIMIT offset=integer count] [params: PARAMS count name value [name value ...]] [DIALECT dialect=integer]";
    "ft.tagvals" 3 [READONLY] [READ SLOW DANGEROUS "search"] [] [tip::QUERY] tagvals::tagvals
        => "FT.TAGVALS" "1.0.0" "O(N) with N tags." "Lists the tags of a field."
        "index=string field";
};
