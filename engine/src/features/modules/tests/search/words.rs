//! Synonyms, spelling and suggestions.

use super::{server, talk};

#[test]
fn synonyms_apply_to_the_documents_that_exist() {
    talk(
        &mut server(""),
        "FT.CREATE i SCHEMA t TEXT
         HSET a t 'a child'
         HSET b t 'a boy'
         FT.SYNUPDATE i young Boy child
         FT.SYNUPDATE i male SKIPINITIALSCAN boy man
         FT.SYNDUMP i => boy male young child young man male
         FT.AGGREGATE i boy LOAD 1 __key => 2 __key a __key b
         FT.AGGREGATE i man LOAD 1 __key => 1 __key b
         DEBUG RELOAD
         FT.SYNDUMP i => boy male young child young man male
         FT.SYNUPDATE none g a b => -SEARCH_INDEX_NOT_FOUND Index not found: none",
    );
}

#[test]
fn spelling_suggests_words_of_documents_and_of_dictionaries() {
    talk(
        &mut server(""),
        "FT.CREATE i SCHEMA t TEXT u TEXT
         HSET a t 'hello help'
         HSET b t hello
         HSET c u held
         HSET d t other
         FT.SPELLCHECK i 'helo hello xyz' => TERM helo 0.5 hello 0.25 held 0.25 help TERM xyz
         FT.SPELLCHECK i @t:held DISTANCE 2 => TERM held 0.5 hello 0.25 help
         FT.DICTADD slang xyzz Helm helo helo => 3
         FT.DICTDEL slang Helm none => 1
         DEBUG RELOAD
         FT.DICTDUMP slang => helo xyzz
         FT.SPELLCHECK i 'helo xyz' TERMS EXCLUDE slang TERMS INCLUDE slang => TERM xyz 0 xyzz
         FT.SPELLCHECK i a TERMS INCLUDE none => -Dict does not exist: none
         FT.SPELLCHECK i a DISTANCE 5 => -bad distance given…
         FT.DICTDEL slang helo xyzz => 2
         FT.DICTDUMP slang =>
         ACL SETUSER some on nopass +@all ~b ~d
         HELLO 3 AUTH some any
         FT.SPELLCHECK i help DISTANCE 2 => -NOPERM…
         ACL SETUSER some %R~*
         FT.SPELLCHECK i @t:held DISTANCE 2 => results held hello 0.5 help 0.25",
    );
}

#[test]
fn suggestions_complete_a_prefix() {
    talk(
        &mut server(""),
        "FT.SUGADD s hello 1 PAYLOAD p => 1
         FT.SUGADD s Hell 1 => 2
         FT.SUGADD s help 4 => 3
         FT.SUGGET s HELL WITHSCORES WITHPAYLOADS => Hell 2147483648 nil hello 0.7071067690849304 p
         FT.SUGGET s he MAX 2 => help Hell
         FT.SUGADD s hello 9 INCR => 3
         DEBUG RELOAD
         FT.SUGGET s hlp =>
         FT.SUGGET s hlp FUZZY => help
         FT.SUGGET s h MAX 1 WITHPAYLOADS => hello p
         FT.SUGGET s hell TRIM => Hell
         FT.SUGADD s x many => -ERR invalid score
         FT.SUGADD s help inf
         FT.SUGADD s help -inf INCR => -ERR invalid score
         TYPE s => trietype0
         FT.SUGDEL s hell => 0
         FT.SUGDEL s Hell => 1
         FT.SUGLEN s => 2
         FT.SUGDEL s hello
         FT.SUGDEL s help
         EXISTS s => 0
         FT.SUGGET s h =>
         SET s text
         FT.SUGLEN s => -WRONGTYPE…",
    );
}
