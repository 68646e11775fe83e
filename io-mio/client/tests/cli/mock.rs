//! A server that answers with the bytes that a test chooses.

use reprise_tests::resp;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

/// What the mock does after a command.
pub(crate) enum Answer {
    Send(Vec<u8>),
    SendAndClose(Vec<u8>),
}

pub(crate) fn send(bytes: impl AsRef<[u8]>) -> Answer {
    Answer::Send(bytes.as_ref().into())
}

pub(crate) fn send_and_close(bytes: impl AsRef<[u8]>) -> Answer {
    Answer::SendAndClose(bytes.as_ref().into())
}

/// Serves one connection after the other until the tests end, and returns its port. `answer` gets that port and each
/// command, with spaces between its words.
pub(crate) fn serve(mut answer: impl FnMut(u16, &str) -> Answer + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            converse(stream, |command| answer(port, command));
        }
    });
    port
}

fn converse(mut stream: TcpStream, mut answer: impl FnMut(&str) -> Answer) -> Option<()> {
    let (mut received, mut buffer) = (Vec::new(), [0; 4_096]);
    loop {
        let length = stream.read(&mut buffer).ok().filter(|&length| length > 0)?;
        received.extend(&buffer[..length]);
        while let Ok((command, length)) = resp::parse(&received) {
            received.drain(..length);
            let words: Vec<String> = command.items().iter().map(resp::Value::text).collect();
            match answer(&words.join(" ")) {
                Answer::Send(bytes) => stream.write_all(&bytes).ok()?,
                Answer::SendAndClose(bytes) => return stream.write_all(&bytes).ok(),
            }
        }
    }
}
