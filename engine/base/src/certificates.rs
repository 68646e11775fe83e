//! When the certificates for TLS expire. The runtime reads them; the engine only shows this, under Valkey's names.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::face::Now;
use crate::info::Fields;

/// The certificates that new connections use. Only for display.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificatesReport {
    /// The certificate of `tls-cert-file`; `None` without TLS.
    pub server: Option<CertificateReport>,
    /// The certificate of `tls-client-cert-file`.
    pub client: Option<CertificateReport>,
    /// Of the trusted certificates, the one that expires first.
    pub authority: Option<CertificateReport>,
}

/// A certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateReport {
    /// The certificate's serial number, in hexadecimal.
    pub serial: String,
    /// The last second in which it is valid.
    pub until_unix_s: u64,
}

impl CertificatesReport {
    /// The section `tls` of INFO.
    pub fn info(&self, now: Now, out: &mut Fields) {
        for (role, report) in [
            ("server", &self.server),
            ("client", &self.client),
            ("ca", &self.authority),
        ] {
            let (serial, left_s) = report.as_ref().map_or(("none", 0), |report| {
                (
                    &report.serial,
                    report.until_unix_s.saturating_sub(now.unix_ms() / 1000),
                )
            });
            out.add_about("tls_{}_cert_serial", role, serial);
            out.add_about("tls_{}_cert_expires_in_seconds", role, left_s);
        }
    }
}
