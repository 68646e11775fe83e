//! Plays all files of a recording, and checks that each ends with the data with which the next begins.

use super::{Error, words};
use crate::file::Content;
use crate::player::{End, Needs, Recording, Seen, Stop};
use reprise_engine::Engine;
use std::io::Write;

pub(super) fn print(recording: &Recording, out: &mut dyn Write) -> Result<(), Error> {
    let (mut handed_over, mut is_whole) = (None, true);
    for part in &recording.parts {
        let content = match part.header.content {
            Content::Calls { .. } if part.inputs_end().is_some() => {
                "every input up to the first password, and every change"
            }
            Content::Calls { .. } => "every input since the start",
            Content::Changes { .. } => "a snapshot and every change",
            Content::Masked => "every change, without values",
        };
        writeln!(out, "{}: {content}", part.path.display())?;
        out.flush()?;
        let mut is_continuous = true;
        let moment = part.play(Stop::End, Needs::Data, &mut |seen| {
            if let (Seen::Start(Some(engine)), Some(digest)) = (seen, handed_over) {
                is_continuous = engine.digest_as_saved() == digest;
            }
            true
        })?;
        if !is_continuous {
            writeln!(
                out,
                "    it begins with other data than the file before it ends with"
            )?;
        }
        let [from, until] = [part.header.now, moment.now].map(|now| words::time(now.unix_us));
        writeln!(out, "    {from} to {until}, {} changes", moment.last.change)?;
        if let Some(digest) = moment.engine.as_ref().map(Engine::digest) {
            let hex: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
            writeln!(out, "    digest {hex}")?;
        }
        match moment.end {
            End::Replaced => writeln!(out, "    then all data was loaded anew")?,
            End::CutShort => writeln!(out, "    it was cut short there")?,
            End::Stopped | End::Handover | End::File | End::Unreadable(_) => {}
        }
        out.flush()?;
        words::warn(part, &moment);
        let is_handed_over = matches!(moment.end, End::Handover);
        handed_over =
            (moment.engine.as_ref().filter(|_| is_handed_over)).map(Engine::digest_as_saved);
        is_whole &= is_continuous
            && moment.differs_since_us.is_none()
            && !matches!(moment.end, End::Unreadable(_));
    }
    match is_whole {
        true => Ok(()),
        false => Err(Error::Other(
            "the recording could not be played as a whole".into(),
        )),
    }
}
