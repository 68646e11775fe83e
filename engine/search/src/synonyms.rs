//! FT.SYNUPDATE and FT.SYNDUMP. Queries look up the [synonyms](crate::schema::Synonyms), so no key is indexed again.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::{self, Views};

use crate::catalog;
use crate::schema::Definition;
use crate::words::Words;

/// `FT.SYNUPDATE index group [SKIPINITIALSCAN] word…`
pub(crate) fn update(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let words = &mut Words(&args[3..]);
    words.take("SKIPINITIALSCAN");
    let add = |definition: &mut Definition| {
        words.for_each(|word| definition.synonyms.add(args[2], word));
        Ok::<_, CommandError>(())
    };
    catalog::change(d, args, |catalog| catalog.redefine(args[1], add))?;
    d.out.ok();
    Ok(())
}

/// `FT.SYNDUMP index`: each word with its groups.
pub(crate) fn dump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (definition, views) = (catalog::definition(d, args[1])?, Views::new(d.db, &[], &[]));
    long::begin_reply(d, views, async move |_, out, pace| {
        let (mut entries, mut count, mut last) = (out.blank(), 0, None);
        for (word, _) in definition.synonyms.iter() {
            if last.replace(word) == Some(word) {
                continue;
            }
            let groups = definition.synonyms.groups(word).count();
            entries.bulk(word);
            entries.array(groups);
            pace.reply_each(
                &mut entries,
                groups,
                definition.synonyms.groups(word),
                |out, group| out.bulk(group),
            )
            .await;
            count += 1;
        }
        out.map(count);
        out.append(entries);
        Ok(())
    })
}
