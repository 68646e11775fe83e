//! Chooses between `tls-cert-file` and `tls-alt-cert-file`.

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;

/// Our certificates. A peer is shown the first whose signatures it can verify.
#[derive(Debug)]
pub(super) struct Identities {
    pub(super) main: Arc<CertifiedKey>,
    pub(super) alternative: Option<Arc<CertifiedKey>>,
}

impl Identities {
    fn choose(&self, schemes: &[SignatureScheme]) -> Arc<CertifiedKey> {
        let fits = |identity: &CertifiedKey| identity.key.choose_scheme(schemes).is_some();
        let other = (self.alternative.as_ref()).filter(|it| !fits(&self.main) && fits(it));
        Arc::clone(other.unwrap_or(&self.main))
    }
}

impl ResolvesServerCert for Identities {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.choose(hello.signature_schemes()))
    }
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, _: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.choose(schemes))
    }

    fn has_certs(&self) -> bool {
        true
    }
}
