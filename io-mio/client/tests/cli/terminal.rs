//! The tool on a pseudo-terminal.

use crate::program::{Process, isolated, tool};
use reprise_tests::wait::SOON;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use std::process::Command;

pub(crate) struct Terminal {
    pub process: Process,
    master: File,
    /// The output after the last text that was expected.
    unread: Vec<u8>,
}

impl Terminal {
    /// Starts the tool as the leader of a session, so that Ctrl-C reaches it as a signal.
    pub(crate) fn open(port: u16, args: &str, home: &Path) -> Terminal {
        let master =
            openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).unwrap();
        grantpt(&master).and_then(|()| unlockpt(&master)).unwrap();
        let size = Winsize {
            ws_row: 50,
            ws_col: 200,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        tcsetwinsize(&master, size).unwrap();
        let name = ptsname(&master, Vec::new()).unwrap();
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let end = || rustix::fs::open(&name, flags, Mode::empty()).unwrap();
        let tool = tool();
        let mut command = isolated(Command::new("setsid"), home);
        command
            .arg("--ctty")
            .arg(tool.get_program())
            .args(tool.get_args());
        command
            .args(["-p", &port.to_string()])
            .args(args.split_whitespace());
        command
            .env("TERM", "xterm")
            .stdin(end())
            .stdout(end())
            .stderr(end());
        Terminal {
            process: Process(command.spawn().unwrap()),
            master: master.into(),
            unread: Vec::new(),
        }
    }

    pub(crate) fn echoes(&self) -> bool {
        let modes = tcgetattr(&self.master).unwrap().local_modes;
        modes.contains(LocalModes::ECHO)
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.master.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits for the text, and returns what came before it.
    #[track_caller]
    pub(crate) fn expect(&mut self, text: &str) -> String {
        loop {
            let unread = String::from_utf8_lossy(&self.unread).into_owned();
            if let Some((before, after)) = unread.split_once(text) {
                self.unread = after.into();
                return before.into();
            }
            let mut sources = [PollFd::new(&self.master, PollFlags::IN)];
            let ready = poll(&mut sources, Some(&Timespec::try_from(SOON).unwrap())).unwrap();
            let mut buffer = [0; 4_096];
            let read = (ready > 0).then(|| self.master.read(&mut buffer));
            let Some(Ok(length @ 1..)) = read else {
                panic!("no {text:?} in {unread:?}");
            };
            self.unread.extend(&buffer[..length]);
        }
    }

    /// Waits until the editor takes keys (it turns on bracketed paste then), and returns its prompt.
    #[track_caller]
    pub(crate) fn prompt(&mut self) -> String {
        self.expect("\x1b[?2004h");
        self.expect("\x1b[K");
        self.expect("> ")
    }

    /// Enters a line at the next prompt, and returns that prompt.
    #[track_caller]
    pub(crate) fn enter(&mut self, line: &str) -> String {
        let prompt = self.prompt();
        self.press(&format!("{line}\r"));
        self.expect("\x1b[?2004l");
        prompt
    }
}
