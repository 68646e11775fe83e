//! Times and damage. The forms of certificates are tried beside Redis, in `tests/tests/certificates.rs`.

use super::*;
use rustls::pki_types::pem::PemObject;
use std::time::Duration;

/// Within the first year of the certificates below.
const IN_FORCE: u64 = 1_800_500_000;

fn der(text: &str) -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(text.as_bytes()).unwrap()
}

fn trusting(text: &str) -> Authorities {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    Authorities::load(file.path().to_str().unwrap(), "").unwrap()
}

fn verify(trusted: &Authorities, peer: &[u8], unix_s: u64) -> Result<(), CertificateError> {
    let known = crate::provider("", "")
        .unwrap()
        .signature_verification_algorithms;
    let now = UnixTime::since_unix_epoch(Duration::from_secs(unix_s));
    trusted.verify(Role::Client, peer, &[], now, &known)
}

#[test]
fn only_certificates_in_force_from_an_authority_are_accepted() {
    use CertificateError::*;
    for peer in [der(PEER), der(AUTHORITY)] {
        let verify = |trusted, now| verify(&trusting(trusted), &peer, now);
        assert_eq!(verify(AUTHORITY, IN_FORCE), Ok(()));
        std::assert_matches!(verify(AUTHORITY, 1), Err(NotValidYetContext { .. }));
        std::assert_matches!(verify(AUTHORITY, 1 << 40), Err(ExpiredContext { .. }));
        assert_eq!(verify(NAMESAKE, IN_FORCE), Err(BadSignature));
        assert_eq!(verify(STRANGER, IN_FORCE), Err(UnknownIssuer));
    }
}

#[test]
fn changed_bytes_are_detected_anywhere() {
    let trusted = trusting(AUTHORITY);
    for whole in [der(PEER), der(AUTHORITY)] {
        for n in 0..whole.len() {
            let mut damaged = whole.to_vec();
            damaged[n] ^= 1;
            assert!(verify(&trusted, &damaged, IN_FORCE).is_err(), "byte {n}");
            assert!(
                verify(&trusted, &whole[..n], IN_FORCE).is_err(),
                "{n} bytes"
            );
        }
        assert!(verify(&trusted, &[&whole[..], &[0]].concat(), IN_FORCE).is_err());
    }
}

#[test]
fn an_outline_from_a_peer_is_refused() {
    let peer = der(PEER);
    let outline = outline::of_peer(&Certificate::read(&peer).unwrap());
    let verified = verify(&trusting(AUTHORITY), &outline, IN_FORCE);
    assert_eq!(verified, Err(CertificateError::BadSignature));
}

#[test]
fn a_store_of_rustls_can_be_trusted() {
    let mut store = RootCertStore::empty();
    store.add(der(AUTHORITY)).unwrap();
    let trusted = Authorities::from(&store);
    assert_eq!(verify(&trusted, &der(PEER), IN_FORCE), Ok(()));
    assert!(verify(&trusted, &der(NAMESAKE), IN_FORCE).is_err());
}

/// Certificates made with OpenSSL may deviate from RFC 5280.
#[test]
fn negative_serial_numbers_and_long_fields_are_accepted() {
    assert_eq!(
        verify(&trusting(LONG_AUTHORITY), &der(LONG_PEER), IN_FORCE),
        Ok(())
    );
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
