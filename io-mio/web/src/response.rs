//! HTTP responses and refusals, all with the headers that confine the page.

use std::borrow::Cow;

/// The page may load its own files and open its own socket, and nothing else. No string can become markup or code.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
    trusted-types 'none'";

/// Why a request is not served. No response repeats anything of the request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Refusal {
    Busy,
    ForeignOrigin,
    HeadTooLarge,
    Malformed,
    Method,
    NoServer,
    NotFound,
    NotMetrics,
    TooManyConnections,
    UnknownHost,
}

impl Refusal {
    pub(crate) fn response(self) -> Response {
        let (status, body) = match self {
            Self::Busy => ("503 Service Unavailable", "The server is busy.\n"),
            Self::ForeignOrigin => (
                "403 Forbidden",
                "Only the server's own page may connect. A reverse proxy must pass on the Host header.\n",
            ),
            Self::HeadTooLarge => (
                "431 Request Header Fields Too Large",
                "The headers are too large.\n",
            ),
            Self::Malformed => ("400 Bad Request", "The request is not understood.\n"),
            Self::Method => ("405 Method Not Allowed", "Only GET and HEAD are served.\n"),
            Self::NoServer => ("502 Bad Gateway", "The server takes no connection.\n"),
            Self::NotFound => ("404 Not Found", "There is no such file.\n"),
            Self::NotMetrics => ("404 Not Found", "Metrics are at /metrics.\n"),
            Self::TooManyConnections => (
                "503 Service Unavailable",
                "There are too many connections.\n",
            ),
            Self::UnknownHost => (
                "403 Forbidden",
                "The page is not served under this host name. Add it to the directive http-hosts.\n",
            ),
        };
        Response {
            status,
            content_type: "text/plain",
            body: body.into(),
        }
    }
}

pub(crate) struct Response {
    status: &'static str,
    content_type: &'static str,
    body: Cow<'static, str>,
}

impl Response {
    pub(crate) fn ok(content_type: &'static str, body: impl Into<Cow<'static, str>>) -> Self {
        Self {
            status: "200 OK",
            content_type,
            body: body.into(),
        }
    }

    pub(crate) fn head(&self) -> String {
        format!(
            "HTTP/1.1 {}\r\n\
             Content-Type: {}; charset=utf-8\r\n\
             Content-Length: {}\r\n\
             Content-Security-Policy: {POLICY}\r\n\
             X-Content-Type-Options: nosniff\r\n\
             Cross-Origin-Resource-Policy: same-origin\r\n\
             Referrer-Policy: no-referrer\r\n\
             Cache-Control: no-cache\r\n\
             Allow: GET, HEAD\r\n\
             Connection: close\r\n\r\n",
            self.status,
            self.content_type,
            self.body.len()
        )
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        (self.head() + &self.body).into_bytes()
    }
}
