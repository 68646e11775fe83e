//! The poll loop's side of `metrics-port`. The threads of [`reprise_web`] speak HTTP, and ask here for the text.

use crate::listen;
use crate::log::words;
use mio::Waker;
use reprise_engine::config::Config;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// This many threads may wait for a poll loop that stands still. Further requests are refused.
const WAITING_MAX: usize = 32;

/// A thread's request for the text, which is sent to this channel.
type TextRequest = SyncSender<String>;

/// The endpoint for Prometheus.
pub(crate) struct Endpoint {
    server: Option<reprise_web::Server>,
    requests: Receiver<TextRequest>,
    sender: SyncSender<TextRequest>,
    waker: Arc<Waker>,
}

impl Endpoint {
    /// An endpoint that does not listen yet. Threads wake `waker` when they need the text.
    pub(crate) fn new(waker: Arc<Waker>) -> Endpoint {
        let (sender, requests) = sync_channel(WAITING_MAX);
        Endpoint {
            server: None,
            requests,
            sender,
            waker,
        }
    }

    /// Closes the port, and opens it as the configuration says now. An error is a line for the log.
    pub(crate) fn listen(&mut self, config: &Config) -> Result<(), String> {
        self.server = None;
        let (host, port) = (&config.metrics_bind, config.metrics_port);
        if port == 0 {
            return Ok(());
        }
        let (requests, waker) = (self.sender.clone(), Arc::clone(&self.waker));
        let text = move || {
            let (request, text) = sync_channel(1);
            requests.try_send(request).ok()?;
            waker.wake().ok()?;
            text.recv().ok()
        };
        let server = listen::socket(host, port, config)
            .and_then(|socket| reprise_web::serve_metrics(socket.into(), text));
        self.server = Some(server.map_err(|error| {
            format!(
                "Could not create the listening socket for metrics {host}:{port}: {}",
                words(&error)
            )
        })?);
        Ok(())
    }

    /// Sends the text to the threads that need it.
    pub(crate) fn answer(&self, render: impl FnOnce() -> String) {
        let waiting: Vec<TextRequest> = self.requests.try_iter().take(WAITING_MAX).collect();
        if waiting.is_empty() {
            return;
        }
        let text = render();
        for request in waiting {
            let _ = request.try_send(text.clone());
        }
    }
}
