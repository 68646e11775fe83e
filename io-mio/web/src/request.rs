//! Reads the head of an HTTP request, within limits. No request that is served has a body.

use std::io::{self, ErrorKind, Read};

use tungstenite::http::{Method, Version};

use crate::response::Refusal;

pub(crate) use tungstenite::handshake::server::Request;

/// Browsers send the cookies of every other program on the same host, so this is more than the page needs.
const HEAD_BYTES_MAX: usize = 32 * 1024;
const HEADERS_MAX: usize = 100;

/// The outer error is the connection's; the inner one is to be sent as the response.
pub(crate) fn read(stream: &mut impl Read) -> io::Result<Result<Request, Refusal>> {
    let mut buffer = vec![0; HEAD_BYTES_MAX];
    let mut filled = 0;
    while filled < buffer.len() {
        match stream.read(&mut buffer[filled..])? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            count => filled += count,
        }
        if let Some(result) = parse(&buffer[..filled]).transpose() {
            return Ok(result);
        }
    }
    Ok(Err(Refusal::HeadTooLarge))
}

/// Only these methods are served.
pub(crate) fn check_method(request: &Request) -> Result<(), Refusal> {
    match *request.method() {
        Method::GET | Method::HEAD => Ok(()),
        _ => Err(Refusal::Method),
    }
}

/// `None` while the head is incomplete.
fn parse(bytes: &[u8]) -> Result<Option<Request>, Refusal> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    match head.parse(bytes) {
        Ok(httparse::Status::Partial) => Ok(None),
        Ok(httparse::Status::Complete(length)) => {
            let request = convert(&head).ok_or(Refusal::Malformed)?;
            // A WebSocket's client must wait for the handshake. Frames that came with the head would be lost.
            if length < bytes.len() && request.headers().contains_key("upgrade") {
                return Err(Refusal::Malformed);
            }
            Ok(Some(request))
        }
        Err(httparse::Error::TooManyHeaders) => Err(Refusal::HeadTooLarge),
        Err(_) => Err(Refusal::Malformed),
    }
}

fn convert(head: &httparse::Request<'_, '_>) -> Option<Request> {
    let version = match head.version? {
        0 => Version::HTTP_10,
        _ => Version::HTTP_11,
    };
    // A target that is a whole URL would name a host beside the one that is checked.
    let target = head.path.filter(|path| path.starts_with('/'))?;
    let mut request = Request::builder()
        .method(head.method?)
        .uri(target)
        .version(version);
    for header in head.headers.iter() {
        request = request.header(header.name, header.value);
    }
    request.body(()).ok()
}
