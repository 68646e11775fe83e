//! What `metrics-port` answers: `GET /metrics`, for Prometheus.
//!
//! Source: <https://prometheus.io/docs/instrumenting/exposition_formats/>.

use std::time::Duration;

use crate::connection::{Answer, Site};
use crate::request;
use crate::response::{Refusal, Response};

pub(crate) fn site(text: impl Fn() -> Option<String> + Send + Sync + 'static) -> Site {
    Site {
        name: "metrics",
        connections_max: 32,
        timeout: Duration::from_secs(5),
        answer: Box::new(move |request, _| {
            request::check_method(request)?;
            if request.uri().path() != "/metrics" {
                return Err(Refusal::NotMetrics);
            }
            let text = text().ok_or(Refusal::Busy)?;
            let response = Response::ok("text/plain; version=0.0.4", text);
            Ok(Answer::Response(response))
        }),
    }
}
