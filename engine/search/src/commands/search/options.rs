//! The words of FT.SEARCH. They are read without a schema, so that the node which merges the parts can read them, too.

use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;

use crate::aggregate::OFFSET_WITHOUT_COUNT;
use crate::highlight::Highlighting;
use crate::query::{Kind, Query, Range, Request, circle};
use crate::schema::Definition;
use crate::words::{Words, bad_arguments, quoting};

/// The most FILTER and GEOFILTER options, in all.
const FILTERS_MAX: usize = 64;

pub(super) struct Options<'a> {
    pub request: Request<'a>,
    pub page: Page,
    pub sort_by: Option<&'a [u8]>,
    /// Each field of RETURN with the name under which it is replied.
    pub returned: Option<Vec<(&'a [u8], &'a [u8])>>,
    pub highlighting: Highlighting,
    filters: Vec<(&'a [u8], Filter)>,
}

/// Which hits are replied, and what of each.
#[derive(Clone, Copy, Default)]
pub(super) struct Page {
    pub offset: usize,
    pub count: usize,
    pub is_descending: bool,
    pub with_content: bool,
    pub with_scores: bool,
    pub explains_scores: bool,
    pub with_payloads: bool,
    pub with_sort_keys: bool,
    /// As in Redis, the sort key of a number is marked as a text unless its field is SORTABLE.
    pub has_text_keys: bool,
    pub with_raw_ids: bool,
}

enum Filter {
    Numbers(Range),
    Places(reprise_value::geohash::Area),
}

impl Page {
    pub(crate) fn end(self) -> usize {
        self.offset.saturating_add(self.count)
    }
}

impl<'a> Options<'a> {
    /// From the query and the words after it.
    pub(crate) fn parse(
        words: &'a [&'a [u8]],
        request: Request<'a>,
    ) -> Result<Options<'a>, CommandError> {
        let mut options = Options {
            request,
            page: Page {
                count: 10,
                with_content: true,
                ..Page::default()
            },
            sort_by: None,
            returned: None,
            highlighting: Highlighting::default(),
            filters: Vec::new(),
        };
        let words = &mut Words(&words[1..]);
        while !words.is_empty() {
            if !(options.take_option(words)?
                || options.request.take_option(words)?
                || options.highlighting.take_option(words)?)
            {
                return Err(words.unknown());
            }
        }
        let page = &mut options.page;
        page.with_content &= options.returned.as_ref().is_none_or(|it| !it.is_empty());
        match page.explains_scores && !page.with_scores {
            true => Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS EXPLAINSCORE must be accompanied with WITHSCORES",
            )),
            false => Ok(options),
        }
    }

    fn take_option(&mut self, words: &mut Words<'a>) -> Result<bool, CommandError> {
        let page = &mut self.page;
        if words.take("LIMIT") {
            (page.offset, page.count) = (words.count("LIMIT")?, words.count("LIMIT")?);
        } else if words.take("NOCONTENT") {
            page.with_content = false;
        } else if words.take("RETURN") {
            self.take_returned(words.list("RETURN")?)?;
        } else if words.take("SORTBY") {
            if self.sort_by.replace(words.value("SORTBY")?).is_some() {
                return Err(CommandError::fixed(
                    "SEARCH_PARSE_ARGS Multiple SORTBY steps are not allowed",
                ));
            }
            page.is_descending = !words.take("ASC") && words.take("DESC");
        } else if words.take("WITHSCORES") {
            page.with_scores = true;
        } else if words.take("EXPLAINSCORE") {
            page.explains_scores = true;
        } else if words.take("WITHPAYLOADS") {
            page.with_payloads = true;
        } else if words.take("WITHSORTKEYS") {
            page.with_sort_keys = true;
        } else if words.take("WITHRAWIDS") {
            page.with_raw_ids = true;
        } else if words.take("LOAD") {
            // All that is replied is loaded anyway.
            if !words.take("*") {
                words.list("LOAD")?;
            }
        } else if words.take("FILTER") {
            let field = words.value("FILTER")?;
            let range = Range::parse(words.value("FILTER")?, words.value("FILTER")?)?;
            self.add_filter(field, Filter::Numbers(range))?;
        } else if words.take("GEOFILTER") {
            let field = words.value("GEOFILTER")?;
            let numbers = [
                words.float("GEOFILTER")?,
                words.float("GEOFILTER")?,
                words.float("GEOFILTER")?,
            ];
            self.add_filter(
                field,
                Filter::Places(circle(numbers, words.value("GEOFILTER")?)?),
            )?;
        } else if words.take("FORMAT") {
            let format = words.value("FORMAT")?;
            if !is(format, "STRING") {
                return Err(quoting(
                    "SEARCH_PARSE_ARGS FORMAT ",
                    format,
                    " is not supported",
                ));
            }
        } else {
            // The total is always exact.
            return Ok(words.take("WITHCOUNT") || words.take("WITHOUTCOUNT"));
        }
        Ok(true)
    }

    fn take_returned(&mut self, list: &'a [&'a [u8]]) -> Outcome {
        const NO_NAME: CommandError = CommandError::fixed(
            "SEARCH_PARSE_ARGS RETURN path AS name - must be accompanied with NAME",
        );
        let (list, returned) = (&mut Words(list), self.returned.insert(Vec::new()));
        while let Some(field) = list.next() {
            let name = if list.take("AS") {
                list.next().ok_or(NO_NAME)?
            } else {
                field
            };
            returned.push((field, name));
            if returned.len() > 4 * crate::schema::FIELDS_MAX {
                return Err(bad_arguments("RETURN", "It has more than 4096 fields"));
            }
        }
        Ok(())
    }

    fn add_filter(&mut self, field: &'a [u8], filter: Filter) -> Outcome {
        self.filters.push((field, filter));
        match self.filters.len() > FILTERS_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER FILTER and GEOFILTER are given more than 64 times",
            )),
            false => Ok(()),
        }
    }

    /// Lets the page end at hit number `most`.
    pub(crate) fn limit(&mut self, most: u64) -> Outcome {
        let exceeds = |what| {
            Err(CommandError::text(format!(
                "SEARCH_LIMIT_OVER {what} exceeds maximum of {most}"
            )))
        };
        match self.page {
            Page {
                count: 0,
                offset: 1..,
                ..
            } => Err(OFFSET_WITHOUT_COUNT),
            Page { count, .. } if count as u64 > most => exceeds("LIMIT"),
            Page { offset, .. } if offset as u64 > most => exceeds("OFFSET"),
            Page { offset, count, .. } => {
                self.page.count = count.min(most as usize - offset);
                Ok(())
            }
        }
    }

    /// The query with its filters.
    pub(crate) fn query(&self, definition: &Definition) -> Result<Query, CommandError> {
        let mut query = Query::parse(&self.request, definition)?;
        for (name, filter) in &self.filters {
            let of_kind = |kind| {
                let field = definition
                    .field_number(name)
                    .map(|at| (at, &definition.fields[at]));
                Some(
                    field
                        .filter(|(_, it)| it.is_indexed && it.kind.name() == kind)?
                        .0,
                )
            };
            let kind = match *filter {
                Filter::Numbers(range) => of_kind("NUMERIC").map(|at| Kind::Numbers(at, range)),
                Filter::Places(area) => of_kind("GEO").map(|at| Kind::Places(at, area)),
            };
            query.restrict(kind.unwrap_or(Kind::Nothing));
        }
        Ok(query)
    }
}
