//! The part of CONFIG SET that concerns the process: ports, certificates, limits of the system.

use super::Server;
use crate::log::words;
use crate::tls::{self, Tls};
use crate::{crash, limits, listen};
use reprise_engine::{Listener, Now, Refusal, Report};
use std::sync::Arc;

impl Server {
    /// Applies directives that CONFIG SET has changed, or returns why one cannot be applied. The engine then restores
    /// the old values and calls this again, which undoes the changes.
    pub(super) fn reconfigure(&mut self, names: &[&'static str]) -> Option<Refusal> {
        let refusal = |name, reason| Some(Refusal { name, reason });
        if names.contains(&"dir")
            && let Err(error) = std::env::set_current_dir(&self.engine.config().dir.0)
        {
            return refusal("dir", words(&error));
        }
        if let Some(&name) = names.iter().find(|name| is_tls_setting(name))
            && !self.load_tls()
        {
            let reason = "Unable to update TLS configuration. Check server logs.";
            return refusal(name, reason.into());
        }
        let is_recorded = |name: &&&str| name.starts_with("record") || **name == "dir";
        if let Some(&name) = names.iter().find(is_recorded)
            && let Err(why) = self.engine.configure_recording()
        {
            return refusal(name, why);
        }
        for &name in names {
            match name {
                "tls-replication" if self.engine.config().group_sentinel_port == 0 => {}
                "tls-cluster" if self.engine.config().cluster_forward_port == 0 => {}
                "port"
                | "tls-port"
                | "memcached-port"
                | "memcached-tls-port"
                | "memcached-udp-port"
                | "bind"
                | "cluster-forward-port"
                | "tls-cluster"
                | "group-sentinel-port"
                | "tls-replication" => {
                    let kinds: &[Listener] = match name {
                        "port" => &[Listener::Tcp],
                        "tls-port" => &[Listener::Tls],
                        "cluster-forward-port"
                        | "tls-cluster"
                        | "group-sentinel-port"
                        | "tls-replication" => &[Listener::Tcp, Listener::Tls],
                        "bind" => &[Listener::Tcp, Listener::Tls, Listener::Memcached],
                        _ => &[Listener::Memcached],
                    };
                    if let Err(failed) = self.listen_anew(kinds) {
                        self.log.warning(&failed);
                        let reason = match name {
                            "bind" => "Failed to bind to specified addresses.",
                            _ => "Unable to listen on this port. Check server logs.",
                        };
                        return refusal(name, reason.into());
                    }
                }
                "metrics-port" | "metrics-bind" | "http-port" | "http-bind" | "http-hosts" => {
                    let listening = match name.starts_with("http") {
                        true => self.gateways.serve_page(self.engine.config()),
                        false => self.metrics.listen(self.engine.config()),
                    };
                    if let Err(failed) = listening {
                        self.log.warning(&failed);
                        let reason = "Unable to listen on this port. Check server logs.";
                        return refusal(name, reason.into());
                    }
                }
                "io-threads" | "io-threads-always-active" => {
                    if let Err(error) = self.threads.configure(self.engine.config()) {
                        let reason = format!("Failed to start threads: {}", words(&error));
                        return refusal("io-threads", reason);
                    }
                }
                "crash-log-enabled" | "use-exit-on-panic" | "hide-user-data-from-log" => {
                    crash::configure(self.engine.config())
                }
                "watchdog-period" => crash::set_timer(0),
                "loglevel" | "log-format" | "log-timestamp-format" => {
                    self.log.configure(self.engine.config());
                }
                "oom-score-adj" | "oom-score-adj-values"
                    if self.oom.apply(self.engine.config(), &self.log).is_err() =>
                {
                    let reason = "Failed to set current oom_score_adj. Check server logs.";
                    return refusal(name, reason.into());
                }
                "maxclients" => {
                    let wanted = self.engine.config().maxclients;
                    let fitting = limits::adjust_open_files(wanted, &self.log);
                    if fitting != wanted {
                        let reason = format!(
                            "The operating system is not able to handle the specified number of clients, try with {fitting}"
                        );
                        return refusal(name, reason);
                    }
                }
                _ => {}
            }
        }
        self.environment.title.show(self.engine.config());
        None
    }

    /// Reads certificates and keys again, if TLS is used. False if that fails: then the old ones remain.
    fn load_tls(&mut self) -> bool {
        let config = self.engine.config();
        if !tls::wanted(config) {
            self.engine.report(Report::Certificates(Default::default()));
            return true;
        }
        let Some(loaded) = Tls::load(config, &self.log) else {
            return false;
        };
        self.engine
            .report(Report::Certificates(loaded.report.clone()));
        self.tls = Some(loaded);
        true
    }

    /// Reads certificates and keys again if their files have changed (`tls-auto-reload-interval`).
    pub(super) fn reload_changed_certificates(&mut self, now: Now) {
        let config = self.engine.config();
        if let Some(state) = self.certificates.changed(config, now.mono_us)
            && self.load_tls()
        {
            self.certificates.has_read(state);
            (self.log).notice("Certificate files have changed: new connections use the new ones.");
        }
    }

    /// Closes the clients' listeners of these kinds, and opens those that the configuration asks for, or returns the
    /// error.
    fn listen_anew(&mut self, kinds: &[Listener]) -> Result<(), String> {
        for slot in &mut self.listeners {
            if let Some(old) = slot.take_if(|l| kinds.contains(&l.kind) && l.open.is_tcp()) {
                let open = Arc::downgrade(&old.open);
                drop(old);
                // An I/O thread may be accepting connections on it: the port is free after that, within microseconds.
                while open.strong_count() > 0 {
                    std::thread::yield_now();
                }
            }
        }
        for &kind in kinds {
            let opened = listen::open_clients(self.engine.config(), kind, &self.log)
                .map_err(|failed| failed.0)?;
            self.watch_listeners(opened)
                .map_err(|error| format!("Watching a listener failed: {}", words(&error)))?;
        }
        if kinds.contains(&Listener::Memcached) {
            self.gateways.serve_udp(self.engine.config())?;
        }
        Ok(())
    }
}

/// Whether this directive is used for the TLS contexts.
fn is_tls_setting(name: &str) -> bool {
    name.starts_with("tls-") || name == "memcached-tls-port"
}
