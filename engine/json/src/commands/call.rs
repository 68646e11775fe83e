//! What the function of a command is given.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::context::{Data, Overdue};
use reprise_keyspace::data::error::CommandError;
use smallvec::SmallVec;

use super::errors::{NO_KEY, NOT_UTF8, PROJECTION, WRONG_KEY_TYPE};
use super::targets::Targets;
use crate::Document;
use crate::format::parse::{Rounding, parse};
use crate::path::{Origin, Path, Selection, simple};
use crate::value::{Built, DEPTH_LIMIT, Node, Value};
use crate::work::{LimitError, Work};

pub(super) struct Call<'a> {
    pub args: &'a [&'a [u8]],
    /// For each of the command's keys, what it holds.
    pub slots: &'a [Slot<'a>],
    pub out: &'a mut Output,
    pub work: Work,
    pub rules: Rules,
}

/// What is at a key.
#[derive(Clone, Copy)]
pub(super) enum Slot<'a> {
    Missing,
    OtherType,
    Document(&'a Document),
}

/// What depends on who has sent a command. That of a primary or a file was accepted before, under limits of its own.
#[derive(Clone, Copy)]
pub(super) struct Rules {
    pub origin: Origin,
    /// The depth of nesting from which on a value is refused.
    pub depth_limit: usize,
    /// The most memory of a document.
    pub size_limit: Option<usize>,
    /// `json-auto-create-deep-paths`.
    pub creates_paths: bool,
}

pub(super) type Values<'a> = SmallVec<Value<'a>, 2>;

/// What a path or a projection has come to.
pub(super) enum Selected<'a> {
    Matches(Values<'a>),
    Computed(Vec<Node>),
}

impl Selected<'_> {
    pub(super) fn values(&self) -> Cow<'_, [Value<'_>]> {
        match self {
            Selected::Matches(values) => Cow::Borrowed(&values[..]),
            Selected::Computed(nodes) => nodes.iter().map(Node::value).collect(),
        }
    }
}

impl Rules {
    #[inline]
    pub(super) fn of(d: &Data<'_>) -> Rules {
        if d.overdue == Overdue::Keep {
            return Rules {
                origin: Origin::Journal,
                depth_limit: DEPTH_LIMIT,
                size_limit: None,
                creates_paths: d.config.json_auto_create_deep_paths,
            };
        }
        Rules {
            origin: Origin::Client,
            depth_limit: (d.config.json_max_path_limit as usize).clamp(1, DEPTH_LIMIT),
            size_limit: Some(d.config.json_max_document_size as usize).filter(|bytes| *bytes > 0),
            creates_paths: d.config.json_auto_create_deep_paths,
        }
    }

    /// Whether a write creates what its path lacks, besides changing these targets.
    ///
    /// We journal what we create, and no write without a match. So our journal means the same whatever the directive is when it is read.
    pub(super) fn fills_gaps_beside(self, targets: &Targets<'_>) -> bool {
        self.creates_paths
            && (targets.list.is_empty() || self.origin == Origin::Client && !targets.is_simple)
    }
}

impl<'a> Slot<'a> {
    pub(super) fn optional(self) -> Result<Option<&'a Document>, CommandError> {
        match self {
            Slot::Missing => Ok(None),
            Slot::OtherType => Err(WRONG_KEY_TYPE),
            Slot::Document(document) => Ok(Some(document)),
        }
    }

    pub(super) fn existing(self) -> Result<&'a Document, CommandError> {
        self.optional()?.ok_or(NO_KEY)
    }
}

impl<'a> Call<'a> {
    /// The path that follows the key, if there is one.
    pub(super) fn optional_path(&self) -> &'a [u8] {
        self.args.get(2).copied().unwrap_or(b".")
    }

    /// Reads an argument as JSON.
    pub(super) async fn json(
        &mut self,
        text: &[u8],
        rounding: Rounding,
    ) -> Result<Built, CommandError> {
        self.json_with_code("", text, rounding).await
    }

    /// Like `json`, for an operand, whose errors have a code in Redis.
    pub(super) async fn operand(&mut self, text: &[u8]) -> Result<Built, CommandError> {
        self.json_with_code("ERR ", text, Rounding::None).await
    }

    async fn json_with_code(
        &mut self,
        code: &str,
        text: &[u8],
        rounding: Rounding,
    ) -> Result<Built, CommandError> {
        let parsed = parse(
            text,
            (self.rules.depth_limit, rounding),
            &mut self.work.pace,
        )
        .await;
        parsed.map_err(|malformed| match str::from_utf8(text) {
            Ok(_) => CommandError::text(format!("{code}{}", malformed.describe(text))),
            Err(_) => NOT_UTF8,
        })
    }

    async fn selection(&mut self, text: &[u8]) -> Result<Selection, CommandError> {
        self.work.pace.spend(8 + text.len() / 2).await;
        let selection =
            Selection::parse(str::from_utf8(text).or(Err(NOT_UTF8))?, self.rules.origin);
        selection.map_err(|error| CommandError::text(error.to_string()))
    }

    pub(super) async fn path(&mut self, text: &[u8]) -> Result<Path, CommandError> {
        match self.selection(text).await? {
            Selection::Path(path) => Ok(path),
            Selection::Projection(_) => Err(PROJECTION),
        }
    }

    /// The values that a path matches, or that a projection computes.
    pub(super) async fn select<'v>(
        &mut self,
        path: &[u8],
        root: Value<'v>,
    ) -> Result<Selected<'v>, CommandError> {
        self.try_select(path, root).await?
    }

    /// Like `select`, for the commands that ignore the inner error: that the path is invalid.
    pub(super) async fn try_select<'v>(
        &mut self,
        path: &[u8],
        root: Value<'v>,
    ) -> Result<Result<Selected<'v>, CommandError>, LimitError> {
        if let Some(value) = simple::find(path, root, drop) {
            self.work.spend(4 + path.len()).await?;
            return Ok(Ok(Selected::Matches(SmallVec::from([value]))));
        }
        let (selection, work) = (self.selection(path).await, &mut self.work);
        Ok(match selection {
            Ok(Selection::Path(path)) => Ok(Selected::Matches(
                path.matches(root, false, work).await?.values().collect(),
            )),
            Ok(Selection::Projection(projection)) => Ok(Selected::Computed(
                Box::pin(projection.values(root, work)).await?,
            )),
            Err(invalid) => Err(invalid),
        })
    }
}
