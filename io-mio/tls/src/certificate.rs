//! Reads X.509 certificates of any version.
//!
//! ```text
//! certificate := SEQUENCE { tbs, algorithm, BIT STRING signature }
//! tbs         := SEQUENCE { [0] version?, serial, algorithm, issuer, validity, subject, key, …, [3] extensions? }
//! validity    := SEQUENCE { from, until }
//! subject     := SEQUENCE OF SET OF SEQUENCE { type, value }
//! key         := SEQUENCE { algorithm, BIT STRING }
//! extensions  := SEQUENCE OF SEQUENCE { name, critical?, OCTET STRING value }
//! ```
//!
//! Source: RFC 5280, sections 4.1 and 4.2.

use crate::asn1::{self, Element, explicit};
use der::Decode;
use der::asn1::{GeneralizedTime, UtcTime};

const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const KEY_USAGE: &[u8] = &[0x55, 29, 15];
pub(crate) const SUBJECT_ALT_NAME: &[u8] = &[0x55, 29, 17];
pub(crate) const BASIC_CONSTRAINTS: &[u8] = &[0x55, 29, 19];

/// The bit keyCertSign in the first byte of keyUsage.
const SIGNS_CERTIFICATES: u8 = 0x04;

/// Tags of alternative names.
pub(crate) const DNS_NAME: u8 = 0x82;
const URI: u8 = 0x86;
const IP_ADDRESS: u8 = 0x87;

/// The parts of a certificate, as slices of it.
#[derive(Debug)]
pub struct Certificate<'a> {
    pub(crate) der: &'a [u8],
    /// The signed part.
    pub(crate) tbs: &'a [u8],
    pub(crate) algorithm: Element<'a>,
    pub(crate) signature: &'a [u8],
    serial: &'a [u8],
    pub(crate) issuer: Element<'a>,
    pub(crate) validity: Element<'a>,
    pub(crate) from_unix_s: u64,
    until_unix_s: u64,
    pub(crate) subject: Element<'a>,
    pub(crate) key: Element<'a>,
    pub(crate) is_version_1: bool,
    pub(crate) extensions: Vec<Extension<'a>>,
}

#[derive(Debug)]
pub(crate) struct Extension<'a> {
    pub name: &'a [u8],
    value: &'a [u8],
    pub whole: &'a [u8],
}

impl<'a> Certificate<'a> {
    /// Parses a certificate; `None` if it is malformed. Nothing is verified.
    pub fn read(der: &'a [u8]) -> Option<Certificate<'a>> {
        let outermost = Element::read(der).filter(|found| found.tag() == asn1::SEQUENCE)?;
        let [tbs, algorithm, signature] = outermost.inside()?[..] else {
            return None;
        };
        let fields = tbs.inside()?;
        let is_version_1 = fields.first()?.tag() != explicit(0);
        let (fixed, rest) = fields[usize::from(!is_version_1)..].split_first_chunk()?;
        let [serial, signed_algorithm, issuer, validity, subject, key] = *fixed;
        if signed_algorithm != algorithm || is_version_1 && !rest.is_empty() {
            return None;
        }
        let [from, until] = validity.inside()?[..] else {
            return None;
        };
        let mut extensions = Vec::new();
        for list in rest.iter().filter(|field| field.tag() == explicit(3)) {
            for extension in asn1::fields(list.value)? {
                let parts = extension.inside()?;
                extensions.push(Extension {
                    name: parts.first()?.value,
                    value: parts.last()?.value,
                    whole: extension.whole,
                });
            }
        }
        Some(Certificate {
            der,
            tbs: tbs.whole,
            algorithm,
            signature: signature.bits()?,
            serial: serial.value,
            issuer,
            validity,
            from_unix_s: unix_s(from)?,
            until_unix_s: unix_s(until)?,
            subject,
            key,
            is_version_1,
            extensions,
        })
    }

    /// The last second in which it is valid.
    pub fn until_unix_s(&self) -> u64 {
        self.until_unix_s
    }

    /// Its serial number, in hexadecimal.
    pub fn serial(&self) -> String {
        let digits = match self.serial {
            [0, rest @ ..] if !rest.is_empty() => rest,
            all => all,
        };
        digits.iter().map(|byte| format!("{byte:02X}")).collect()
    }

    /// The first common name of its subject.
    pub fn common_name(&self) -> Option<&'a [u8]> {
        let sets = self.subject.inside()?;
        let mut pairs = sets.iter().filter_map(Element::inside).flatten();
        pairs.find_map(|pair| match pair.inside()?[..] {
            [kind, name] if kind.value == COMMON_NAME => Some(name.value),
            _ => None,
        })
    }

    /// The URIs among its alternative names.
    pub fn uris(&self) -> Vec<&'a [u8]> {
        let uris = self.alternative_names().filter(|name| name.tag() == URI);
        uris.map(|name| name.value).collect()
    }

    /// Whether there is a host name or an address among its alternative names.
    pub fn names_hosts(&self) -> bool {
        (self.alternative_names()).any(|name| matches!(name.tag(), DNS_NAME | IP_ADDRESS))
    }

    fn alternative_names(&self) -> impl Iterator<Item = Element<'a>> + use<'a> {
        let names = self.extension(SUBJECT_ALT_NAME).and_then(asn1::fields);
        names.into_iter().flatten()
    }

    pub(crate) fn extension(&self, name: &[u8]) -> Option<&'a [u8]> {
        let found = self.extensions.iter().find(|found| found.name == name);
        found.map(|found| found.value)
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.issuer == self.subject
    }

    /// Whether it may sign other certificates, by OpenSSL's rules for one that is trusted.
    pub(crate) fn may_issue(&self) -> bool {
        let usage = self.extension(KEY_USAGE).map(|usage| {
            let first = Element::read(usage).and_then(|bits| bits.value.get(1));
            first.is_some_and(|first| first & SIGNS_CERTIFICATES != 0)
        });
        let is_authority = match self.extension(BASIC_CONSTRAINTS) {
            Some(constraints) => (asn1::fields(constraints).iter().flatten())
                .any(|field| field.tag() == asn1::BOOLEAN && field.value != [0]),
            None => usage.is_some() || self.is_version_1 && self.is_self_issued(),
        };
        is_authority && usage != Some(false)
    }

    /// How many authorities may be between it and a peer, if that is limited.
    pub(crate) fn path_limit(&self) -> Option<u32> {
        let constraints = asn1::fields(self.extension(BASIC_CONSTRAINTS)?)?;
        constraints.last()?.number()
    }
}

fn unix_s(time: Element<'_>) -> Option<u64> {
    let since_epoch = (UtcTime::from_der(time.whole).map(|time| time.to_unix_duration()))
        .or_else(|_| GeneralizedTime::from_der(time.whole).map(|time| time.to_unix_duration()));
    Some(since_epoch.ok()?.as_secs())
}
