//! X.509 version 1 certificates. `openssl x509 -req` creates them if it gets no extensions, and so does Redis's own
//! script for test certificates. rustls does not accept them.
//!
//! Such a certificate does not say what it may be used for. So it is accepted only for the peer itself, if one of the
//! CAs has signed it directly and has no name constraints.
//!
//! ```text
//! Certificate := SEQUENCE { tbs, algorithm, BIT STRING signature }
//! tbs         := SEQUENCE { INTEGER serial, algorithm, issuer, SEQUENCE { from, until }, subject, key }
//! key         := SEQUENCE { algorithm, BIT STRING }
//! ```
//!
//! (From version 2 on, tbs begins with a version instead of the serial number, and may have more fields.) Source: RFC
//! 5280, section 4.1.

use der::asn1::{AnyRef, BitStringRef, GeneralizedTime, IntRef, UtcTime};
use der::{Decode, Reader, SliceReader, Tag, Tagged};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore};

/// The parts of a certificate that are needed, as slices of it.
pub struct Version1<'a> {
    /// The signed part.
    tbs: &'a [u8],
    algorithm: &'a [u8],
    signature: &'a [u8],
    issuer: &'a [u8],
    from: u64,
    until: u64,
    /// The key, including its tag and length.
    key_info: &'a [u8],
    key: Key<'a>,
}

struct Key<'a> {
    algorithm: &'a [u8],
    bits: &'a [u8],
}

impl<'a> Key<'a> {
    /// Reads the fields of a key.
    fn read(fields: &mut impl Reader<'a>) -> der::Result<Key<'a>> {
        Ok(Key {
            algorithm: sequence(fields)?,
            bits: bits(fields)?,
        })
    }
}

/// The content of a sequence.
fn sequence<'a>(reader: &mut impl Reader<'a>) -> der::Result<&'a [u8]> {
    let found = AnyRef::decode(reader)?;
    found.tag().assert_eq(Tag::Sequence)?;
    Ok(found.value())
}

/// The content of a bit string of whole bytes.
fn bits<'a>(reader: &mut impl Reader<'a>) -> der::Result<&'a [u8]> {
    let bits = BitStringRef::decode(reader)?.as_bytes();
    bits.ok_or_else(|| Tag::BitString.value_error())
}

/// Seconds since the Unix epoch.
fn time<'a>(reader: &mut impl Reader<'a>) -> der::Result<u64> {
    let since_epoch = match reader.peek_tag()? {
        Tag::UtcTime => UtcTime::decode(reader)?.to_unix_duration(),
        _ => GeneralizedTime::decode(reader)?.to_unix_duration(),
    };
    Ok(since_epoch.as_secs())
}

impl<'a> Version1<'a> {
    /// Parses a certificate; `None` if it has another version or is invalid.
    pub fn read(certificate: &'a CertificateDer<'_>) -> Option<Version1<'a>> {
        let mut reader = SliceReader::new(certificate).ok()?;
        let found = reader.sequence(Version1::fields).ok()?;
        reader.finish(found).ok()
    }

    fn fields(certificate: &mut impl Reader<'a>) -> der::Result<Version1<'a>> {
        let tbs = certificate.tlv_bytes()?;
        let algorithm = sequence(certificate)?;
        let signature = bits(certificate)?;
        SliceReader::new(tbs)?.sequence(|fields| {
            IntRef::decode(fields)?; // the serial number
            if sequence(fields)? != algorithm {
                return Err(Tag::Sequence.value_error());
            }
            let issuer = sequence(fields)?;
            let (from, until) =
                fields.sequence(|validity| Ok((time(validity)?, time(validity)?)))?;
            sequence(fields)?; // the subject
            let key_info = fields.tlv_bytes()?;
            Ok(Version1 {
                tbs,
                algorithm,
                signature,
                issuer,
                from,
                until,
                key_info,
                key: SliceReader::new(key_info)?.sequence(Key::read)?,
            })
        })
    }

    /// Whether one of the CAs has signed it, and it is valid now.
    pub fn verify(
        &self,
        authorities: &RootCertStore,
        now: UnixTime,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<(), Error> {
        let refused = |why| Err(Error::InvalidCertificate(why));
        if now.as_secs() < self.from {
            return refused(CertificateError::NotValidYet);
        }
        if now.as_secs() > self.until {
            return refused(CertificateError::Expired);
        }
        let mut why = CertificateError::UnknownIssuer;
        let issuers = authorities
            .roots
            .iter()
            .filter(|root| root.subject.as_ref() == self.issuer && root.name_constraints.is_none());
        for issuer in issuers {
            let key = SliceReader::new(&issuer.subject_public_key_info)
                .and_then(|mut fields| Key::read(&mut fields));
            if key.is_ok_and(|key| self.is_signed_by(&key, algorithms)) {
                return Ok(());
            }
            why = CertificateError::BadSignature;
        }
        refused(why)
    }

    fn is_signed_by(&self, key: &Key<'_>, algorithms: &WebPkiSupportedAlgorithms) -> bool {
        algorithms
            .all
            .iter()
            .filter(|algorithm| algorithm.signature_alg_id().as_ref() == self.algorithm)
            .any(|algorithm| is_signed(*algorithm, key, self.tbs, self.signature))
    }

    /// [`rustls::crypto::verify_tls12_signature`] with this certificate's key.
    pub fn verify_tls12(
        &self,
        message: &[u8],
        dss: &DigitallySignedStruct,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        let good = algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == dss.scheme)
            .flat_map(|(_, algorithms)| *algorithms)
            .any(|algorithm| is_signed(*algorithm, &self.key, message, dss.signature()));
        if good {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(Error::InvalidCertificate(CertificateError::BadSignature))
        }
    }

    /// [`rustls::crypto::verify_tls13_signature`] with this certificate's key.
    pub fn verify_tls13(
        &self,
        message: &[u8],
        dss: &DigitallySignedStruct,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(self.key_info);
        verify_tls13_signature_with_raw_key(message, &key, dss, algorithms)
    }
}

fn is_signed(
    algorithm: &dyn SignatureVerificationAlgorithm,
    key: &Key<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    algorithm.public_key_alg_id().as_ref() == key.algorithm
        && algorithm
            .verify_signature(key.bits, message, signature)
            .is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::pem::PemObject;
    use std::time::Duration;

    fn certificate(text: &str) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(text.as_bytes()).unwrap()
    }

    fn store(text: &str) -> RootCertStore {
        let mut store = RootCertStore::empty();
        store.add(certificate(text)).unwrap();
        store
    }

    fn at(unix_s: u64) -> UnixTime {
        UnixTime::since_unix_epoch(Duration::from_secs(unix_s))
    }

    const UTC_TIME: u8 = 0x17;
    const GENERALIZED_TIME: u8 = 0x18;

    /// Within the first year of the certificates below.
    const IN_FORCE: u64 = 1_797_875_410;

    #[test]
    fn only_valid_certificates_signed_by_a_ca_are_accepted() {
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let peer = certificate(PEER);
        let read = Version1::read(&peer).unwrap();
        let verify = |ca, now| read.verify(&store(ca), at(now), &algorithms);
        assert_eq!(verify(AUTHORITY, IN_FORCE), Ok(()));
        let why = |result| match result {
            Err(Error::InvalidCertificate(why)) => why,
            other => panic!("{other:?}"),
        };
        assert_eq!(why(verify(AUTHORITY, 1)), CertificateError::NotValidYet);
        assert_eq!(why(verify(AUTHORITY, 1 << 40)), CertificateError::Expired);
        assert_eq!(
            why(verify(NAMESAKE, IN_FORCE)),
            CertificateError::BadSignature
        );
        assert_eq!(
            why(verify(STRANGER, IN_FORCE)),
            CertificateError::UnknownIssuer
        );
        assert!(
            Version1::read(&certificate(AUTHORITY)).is_none(),
            "it is of version 3"
        );
    }

    #[test]
    fn changed_bytes_are_detected_anywhere() {
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let (authorities, whole) = (store(AUTHORITY), certificate(PEER));
        for n in 0..whole.len() {
            let mut bytes = whole.to_vec();
            bytes[n] ^= 1;
            let damaged = CertificateDer::from(bytes);
            let taken = Version1::read(&damaged)
                .is_some_and(|read| read.verify(&authorities, at(IN_FORCE), &algorithms).is_ok());
            assert!(!taken, "byte {n}");
            let cut = CertificateDer::from(&whole[..n]);
            assert!(Version1::read(&cut).is_none());
        }
    }

    /// Certificates made with OpenSSL may deviate from RFC 5280.
    #[test]
    fn negative_serial_numbers_and_long_fields_are_accepted() {
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let peer = certificate(LONG_PEER);
        let read = Version1::read(&peer).unwrap();
        let month_later = at(IN_FORCE + 30 * 24 * 3600);
        let verified = read.verify(&store(LONG_AUTHORITY), month_later, &algorithms);
        assert_eq!(verified, Ok(()));
    }

    #[test]
    fn invalid_der_and_other_versions_are_refused() {
        let whole = certificate(PEER).to_vec();
        let is_read = |der: Vec<u8>| Version1::read(&CertificateDer::from(der)).is_some();
        assert!(is_read(whole.clone()));
        assert_eq!(whole[..4], [0x30, 0x82, 0x01, 0x15]);
        let longer_length = [&[0x30, 0x83, 0x00, 0x01, 0x15], &whole[4..]].concat();
        assert!(!is_read(longer_length), "a length has one form");
        assert!(!is_read([&whole[..], &[0]].concat()), "something follows");
        // Extensions, which restrict the use of a certificate, exist only in version 3.
        let extensions = [0xa3, 0x02, 0x30, 0x00];
        let (tbs, rest) = whole[4..].split_at(3 + 0xbb);
        assert_eq!(tbs[..3], [0x30, 0x81, 0xbb]);
        let tbs = [&[0x30, 0x81, 0xbf], &tbs[3..], &extensions].concat();
        assert!(!is_read(
            [&[0x30, 0x82, 0x01, 0x19], &tbs[..], rest].concat()
        ));
    }

    #[test]
    fn times() {
        let seconds = |tag: u8, text: &str| {
            let mut der = vec![tag, text.len() as u8];
            der.extend(text.as_bytes());
            time(&mut SliceReader::new(&der).unwrap()).ok()
        };
        assert_eq!(seconds(UTC_TIME, "700101000000Z"), Some(0));
        assert_eq!(seconds(UTC_TIME, "000229123456Z"), Some(951_827_696));
        assert_eq!(
            seconds(GENERALIZED_TIME, "20991231235959Z"),
            Some(4_102_444_799)
        );
        for wrong in [
            "",
            "7001010000Z",
            "701301000000Z",
            "70010100000xZ",
            "700101000000",
        ] {
            assert_eq!(seconds(UTC_TIME, wrong), None, "{wrong}");
        }
    }

    // Certificates of 100 years, made by OpenSSL 3.0.
    const AUTHORITY: &str = "\
-----BEGIN CERTIFICATE-----
MIIBbjCCARWgAwIBAgIUfZcP9WknbpnKWa5sojRDPeP4hrUwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBQTAgFw0yNjExMjExNzQ5NDdaGA8yMTI2MTAyODE3NDk0N1ow
DDEKMAgGA1UEAwwBQTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABPnwJyFkYbkV
OJqxzYVkMQfh0WXUN0eiKpnezC9gdaw3C3YKJ7anglXGnwkiR+bk7hz/lZzssSFs
ZFq6oU2er9SjUzBRMB0GA1UdDgQWBBQburmaUR50PvQ24wmEiCWCC6Y2BzAfBgNV
HSMEGDAWgBQburmaUR50PvQ24wmEiCWCC6Y2BzAPBgNVHRMBAf8EBTADAQH/MAoG
CCqGSM49BAMCA0cAMEQCIGd6XgUj3XJo1z9imYrOcPRuFIJj+SJ149e6roBqPSoA
AiAnz7V+6wAuoJfAWb19RE9/m7AR48snWB9aAi0TryX6eA==
-----END CERTIFICATE-----
";
    const NAMESAKE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBbzCCARWgAwIBAgIUBVBkIoOZt5EI1d3SbFOXbLwDNP8wCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBQTAgFw0yNjExMjExNzQ5NDhaGA8yMTI2MTAyODE3NDk0OFow
DDEKMAgGA1UEAwwBQTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABECyo5ksxqZh
9updA+NgXz1CNmR8ocJ7xxmu3Tel4oTG0y3VyhmEwOCYtGePjJcDQjp0Mi5SgQWJ
pvNxnMcGNDCjUzBRMB0GA1UdDgQWBBR8jl9YixJ/YaezluCwGQRwiP4mvjAfBgNV
HSMEGDAWgBR8jl9YixJ/YaezluCwGQRwiP4mvjAPBgNVHRMBAf8EBTADAQH/MAoG
CCqGSM49BAMCA0gAMEUCIQDlscyusYdxwoLodkmuTmj9eig1ENTg4XxVUp0F292B
dgIgVsxClDUAXv7FLmDvIdVI36hdH0Ey6XqzBYU0V7H7fK0=
-----END CERTIFICATE-----
";
    const STRANGER: &str = "\
-----BEGIN CERTIFICATE-----
MIIBcDCCARWgAwIBAgIUWIz5R4RmeyMk9OBTmAjJOBleemIwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBQzAgFw0yNjExMjExNzQ5NDlaGA8yMTI2MTAyODE3NDk0OVow
DDEKMAgGA1UEAwwBQzBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABIGs/LSOVEqp
7ueDUVNMK8ptnmolq4IcYoBue2WDqxW+1Eerkn+zL3Y7hljVzKFLitWHTG2X+ri5
b9lvwttbBcyjUzBRMB0GA1UdDgQWBBTxicgsiXFvqaqN8vWZx1C+ndfv5TAfBgNV
HSMEGDAWgBTxicgsiXFvqaqN8vWZx1C+ndfv5TAPBgNVHRMBAf8EBTADAQH/MAoG
CCqGSM49BAMCA0kAMEYCIQC7ZCr42cEM2pwewAv3Y23/F+9izvqYF0CXd6kYxXld
2QIhAKxnYUBfqygNZE4w2Nncu0q0bANMzih9YTB94xzllS74
-----END CERTIFICATE-----
";
    const PEER: &str = "\
-----BEGIN CERTIFICATE-----
MIIBFTCBuwIUfIsUt3cNoqsyste/S+CuirZjS10wCgYIKoZIzj0EAwIwDDEKMAgG
A1UEAwwBQTAgFw0yNjExMjExNzQ5NTNaGA8yMTI2MTAyODE3NDk1M1owDDEKMAgG
A1UEAwwBUDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABOGSG/e4CCZWRlByOuHT
vowBxojTyTmGiC4c2mNuaeri0gzajJfCnSyeXVSTCCgoYaQrz4Mc4mZwORMnLJAV
e+owCgYIKoZIzj0EAwIDSQAwRgIhAKFpPcMLSnmmn7RhBnB6rA/ujntvALITLN96
Ic53HKmwAiEA+fs09eQqCZrSEZBznlH8jqI+TgLWKU5A2b174jxIsP4=
-----END CERTIFICATE-----
";
    const LONG_AUTHORITY: &str = "\
-----BEGIN CERTIFICATE-----
MIIBbzCCARWgAwIBAgIUchkIW+LWkms+wtfu/nny3yTBd/wwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBRDAgFw0yNjEyMjIyMzUyMTNaGA8yMTI2MTEyODIzNTIxM1ow
DDEKMAgGA1UEAwwBRDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABGXx73GwQy27
ykIVoGa61yXA44eXpz7mOpVuAFBd9d4ROGscpdgEzpBRXYqaATWMiBckPmVkcFaS
uwQy+iVI4j+jUzBRMB0GA1UdDgQWBBRXOAZY6hiG/GLBpHoNssTQrI30fTAfBgNV
HSMEGDAWgBRXOAZY6hiG/GLBpHoNssTQrI30fTAPBgNVHRMBAf8EBTADAQH/MAoG
CCqGSM49BAMCA0gAMEUCIQCUA+aNqw/Zlfh/LjFcT07/B4ujt5G2PMPk0/Q6FW9A
PQIgcYLEwciGDtfDjk+PzBE0dtTEzU94O8veH/mtLiZTBJY=
-----END CERTIFICATE-----
";
    const LONG_PEER: &str = "\
-----BEGIN CERTIFICATE-----
MIICZjCCAgsCAv9/MAoGCCqGSM49BAMCMAwxCjAIBgNVBAMMAUQwIBcNMjYxMjIy
MjM1MjEzWhgPMjEyNjExMjgyMzUyMTNaMIGiMQowCAYDVQQDDAFQMUkwRwYDVQQL
DEBhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh
YWFhYWFhYWFhYWFhYWFhYWFhMUkwRwYDVQQLDEBiYmJiYmJiYmJiYmJiYmJiYmJi
YmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiMIIB
IjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA6B5a6EUqLON/oeMhXpFQ/JSi
RuVi8nYa+4dHjY4KcmmpPuVG7yEf1MGDyaHbwcazMjVuR4BI6szba2Zy279fPmoj
tKzmzeqOzmLvl2bN1n/VL/d94cdq1ieKTypocsGeV2i3SfBQYaNJ/uVu4APIa7+G
xoN9Jvx1CpQSV1D70yf+oH4uHWOlSzIW34rIWqxOS+R539ditr9eXs0NrdN/ey99
7fJAxePh4CSj+X9Vl/kvamcHQ7kpUQpUhioYyzMNVtOS9qjZarftx+SZvC4vEbyI
q5R0zINqhvGURuOwFBEcg2nHpPcjiyEakP7SJb/3XOwRgXFnZVj8pc4kD5NZEwID
AQABMAoGCCqGSM49BAMCA0kAMEYCIQDF76ml4WJW63X/YORMA3j66IXNoEs7HSmo
8bW3k8BxngIhAKvm47zjbVLvZNtaJ8IDrp1Hmhz3TchkZpp3n3MKJNMS
-----END CERTIFICATE-----
";
}
