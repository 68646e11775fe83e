//! libcrypto's store of trusted certificates, and `X509_verify_cert`.

use super::{Certificate, Owned, elements, sys};
use std::ffi::{CStr, c_int};

/// Only a lack of memory makes the functions fail that are checked with this message.
const ALLOCATED: &str = "memory for libcrypto";

/// What a peer needs its certificate for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose {
    Client,
    Server,
}

impl Purpose {
    pub(crate) const ALL: [Purpose; 2] = [Purpose::Client, Purpose::Server];

    /// The purpose's extended key usage.
    pub(super) fn usage(self) -> c_int {
        match self {
            Purpose::Client => sys::NID_client_auth,
            Purpose::Server => sys::NID_server_auth,
        }
    }
}

/// Trusted certificates, by their subjects.
#[derive(Debug)]
pub(crate) struct Store {
    trusted: Owned<sys::X509_STORE>,
    /// Whether name constraints also apply to common names that OpenSSL takes for no domain, although they can match a
    /// host: `*.example.com`. Whoever checks the names of hosts needs that.
    pub constrains_wildcards: bool,
}

// SAFETY: libcrypto locks a store when it looks something up.
unsafe impl Send for Store {}
// SAFETY: as above.
unsafe impl Sync for Store {}

/// The result of [`Store::validate`].
pub(crate) struct Validation {
    /// From the peer to the last issuer that was found.
    pub chain: Vec<Certificate>,
    /// The error as an `X509_V_ERR_` code, and the position in the chain that it is about.
    pub error: Option<(c_int, usize)>,
}

impl Default for Store {
    fn default() -> Store {
        // SAFETY: the store is new.
        let trusted = unsafe { Owned::new(sys::X509_STORE_new(), sys::X509_STORE_free) };
        Store {
            trusted: trusted.expect(ALLOCATED),
            constrains_wildcards: false,
        }
    }
}

impl Store {
    pub(crate) fn add(&mut self, certificate: &Certificate) {
        // SAFETY: the store takes a reference of its own.
        let done = unsafe { sys::X509_STORE_add_cert(self.trusted.as_ptr(), certificate.as_ptr()) };
        assert_eq!(done, 1, "{ALLOCATED}");
    }

    /// Builds a chain from `peer` through `others` to a trusted certificate, and validates it. If `is_anchor`, the peer's
    /// certificate is itself the only one that is trusted.
    pub(crate) fn validate(
        &self,
        peer: &Certificate,
        others: &[Certificate],
        is_anchor: bool,
        purpose: Purpose,
        unix_s: u64,
    ) -> Validation {
        let purpose = match purpose {
            Purpose::Client => sys::X509_PURPOSE_SSL_CLIENT,
            Purpose::Server => sys::X509_PURPOSE_SSL_SERVER,
        };
        let others = Stack::of(others);
        let anchors = is_anchor.then(|| Stack::of(std::slice::from_ref(peer)));
        // SAFETY: the context borrows the store, the peer and the stacks, and is freed before them. Its chain consists of
        // their certificates.
        unsafe {
            let owned =
                Owned::new(sys::X509_STORE_CTX_new(), sys::X509_STORE_CTX_free).expect(ALLOCATED);
            let context = owned.as_ptr();
            let is_ready = sys::X509_STORE_CTX_init(
                context,
                self.trusted.as_ptr(),
                peer.as_ptr(),
                others.as_ptr(),
            ) == 1
                && sys::X509_STORE_CTX_set_purpose(context, purpose) == 1;
            assert!(is_ready, "{ALLOCATED}");
            sys::X509_STORE_CTX_set_time_posix(context, 0, unix_s.try_into().unwrap_or(i64::MAX));
            if let Some(anchors) = &anchors {
                sys::X509_STORE_CTX_set0_trusted_stack(context, anchors.as_ptr());
                sys::X509_STORE_CTX_set_flags(context, sys::X509_V_FLAG_PARTIAL_CHAIN as _);
            }
            // Under name constraints AWS-LC takes "J. Smith" for a malformed domain. OpenSSL takes it for none.
            let is_constrained = |name: Vec<u8>| {
                may_be_domain(&name) && (self.constrains_wildcards || has_plain_labels(&name))
            };
            if !peer.common_names().any(is_constrained) {
                let flags = sys::X509_CHECK_FLAG_NEVER_CHECK_SUBJECT as _;
                sys::X509_VERIFY_PARAM_set_hostflags(
                    sys::X509_STORE_CTX_get0_param(context),
                    flags,
                );
            }
            let error = (sys::X509_verify_cert(context) != 1).then(|| {
                sys::ERR_clear_error();
                let depth = sys::X509_STORE_CTX_get_error_depth(context);
                (
                    sys::X509_STORE_CTX_get_error(context),
                    depth.try_into().unwrap_or(0),
                )
            });
            let chain = elements(sys::X509_STORE_CTX_get0_chain(context).cast());
            let chain = chain.map(|x509| Certificate::share(x509)).collect();
            Validation { chain, error }
        }
    }
}

impl Certificate {
    /// What the trust settings of a `TRUSTED CERTIFICATE` say about a purpose, if anything.
    pub(crate) fn is_trusted_for(&self, purpose: Purpose) -> Option<bool> {
        // SAFETY: the certificate is alive.
        match unsafe { sys::X509_check_trust(self.as_ptr(), purpose.usage(), 0) } {
            sys::X509_TRUST_TRUSTED => Some(true),
            sys::X509_TRUST_REJECTED => Some(false),
            _ => None,
        }
    }
}

/// libcrypto's description of an `X509_V_ERR_` code.
pub(crate) fn error_text(code: c_int) -> &'static str {
    // SAFETY: the function returns a string constant, also for an unknown code.
    let text = unsafe { CStr::from_ptr(sys::X509_verify_cert_error_string(code.into())) };
    text.to_str().unwrap_or_default()
}

fn may_be_domain(name: &[u8]) -> bool {
    name.contains(&b'.') && name.is_ascii() && !name.contains(&b' ')
}

/// Whether no label is a wildcard, is empty, or begins or ends with a hyphen.
fn has_plain_labels(name: &[u8]) -> bool {
    let mut labels = name.split(|&byte| byte == b'.');
    labels.all(|label| !matches!(label, [] | [b'*'] | [b'-', ..] | [.., b'-']))
}

/// A `STACK_OF(X509)` that does not own its certificates.
struct Stack(Owned<sys::OPENSSL_STACK>);

impl Stack {
    fn of(certificates: &[Certificate]) -> Stack {
        // SAFETY: the stack is new, and only stores the pointers.
        unsafe {
            let stack =
                Owned::new(sys::OPENSSL_sk_new_null(), sys::OPENSSL_sk_free).expect(ALLOCATED);
            for certificate in certificates {
                let len = sys::OPENSSL_sk_push(stack.as_ptr(), certificate.as_ptr().cast());
                assert_ne!(len, 0, "{ALLOCATED}");
            }
            Stack(stack)
        }
    }

    fn as_ptr(&self) -> *mut sys::stack_st_X509 {
        self.0.as_ptr().cast()
    }
}
