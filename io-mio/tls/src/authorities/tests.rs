//! Times and damage. The forms of certificates are tried beside Redis, in `tests/tests/certificates.rs` and `chains.rs`.

use super::*;
use rustls::pki_types::pem::PemObject;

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
    let now = UnixTime::since_unix_epoch(Duration::from_secs(unix_s));
    trusted.verify(Purpose::Client, peer, &[], now)
}

#[test]
fn only_certificates_in_force_from_an_authority_are_accepted() {
    use CertificateError::*;
    for peer in [der(PEER), der(AUTHORITY)] {
        let verify = |trusted, now| verify(&trusting(trusted), &peer, now);
        assert_eq!(verify(AUTHORITY, IN_FORCE), Ok(()));
        std::assert_matches!(verify(AUTHORITY, 1), Err(NotValidYetContext { .. }));
        std::assert_matches!(verify(AUTHORITY, 1 << 33), Err(ExpiredContext { .. }));
        std::assert_matches!(
            verify(NAMESAKE, IN_FORCE),
            Err(BadSignature | UnknownIssuer)
        );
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
fn fields_are_read() {
    let authority = Certificate::read(&der(AUTHORITY)).unwrap();
    assert_eq!(
        authority.serial(),
        "7D970FF569276E99CA59AE6CA234433DE3F886B5"
    );
    assert_eq!(authority.common_names().collect::<Vec<_>>(), [b"A"]);
    assert_eq!(
        authority.until_unix_s() - authority.since_unix_s(),
        36500 * 24 * 3600
    );
    assert_eq!(authority.to_der(), der(AUTHORITY));
    assert!(authority.uris().is_empty() && !authority.names_hosts());
    assert!(!authority.is_for_host(&"a".try_into().unwrap()));
    assert!(trusting(AUTHORITY).has_anchor() && !trusting(PEER).has_anchor());
}

/// The root has no basic constraints, and is marked as trusted for all but servers, against its extended key usage. The
/// peer has a path length although it is no authority, and critical distribution points.
#[test]
fn certificates_that_only_openssl_accepts_are_adapted() {
    let trusted = trusting(MARKED_ROOT);
    let (peer, now) = (
        der(UNUSUAL_PEER),
        UnixTime::since_unix_epoch(Duration::from_secs(IN_FORCE)),
    );
    assert_eq!(
        trusted.verify(Purpose::Client, &peer, &[der(STRANGER)], now),
        Ok(())
    );
    let refusal = trusted
        .verify(Purpose::Server, &peer, &[], now)
        .unwrap_err();
    assert!(
        refusal.to_string().contains("certificate rejected"),
        "{refusal}"
    );
    assert_eq!(trusted.subjects().len(), 1);

    let read = Certificate::read(&peer).unwrap();
    assert_eq!((read.to_der(), read.serial()), (peer, "00".into()));
    assert_eq!(read.uris(), [b"spiffe://a.test/b"]);
    for (host, is_named) in [
        ("10.0.0.1", true),
        ("::1", false),
        ("db.test.", true),
        ("a.test", false),
    ] {
        assert_eq!(
            read.is_for_host(&host.try_into().unwrap()),
            is_named,
            "{host}"
        );
    }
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
const MARKED_ROOT: &str = "\
-----BEGIN TRUSTED CERTIFICATE-----
MIIBdTCCARqgAwIBAgIUWh3ifR7DIzrC67VrgIxDWgN5CkIwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBUjAgFw0yNzAxMDgxMzUwMTdaGA8yMTI2MTIxNTEzNTAxN1ow
DDEKMAgGA1UEAwwBUjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABFqLwH0HF7e7
Ih5VHg+dDKkjBMFP9OKw5D4lWJ0t/Ga/LM7OtF7mn6cOtH72ByMFoKyj27LVkLtG
k8pyolwLLjCjWDBWMAsGA1UdDwQEAwICBDATBgNVHSUEDDAKBggrBgEFBQcDATAT
BgNVHR4EDDAKoAgwBoIEdGVzdDAdBgNVHQ4EFgQU7NXmygl8WrOYfNg+i0L6O3jm
V80wCgYIKoZIzj0EAwIDSQAwRgIhALOlT+g76EusVjkH7UxMc0YwkqTmllw/2xD9
BHpUpymYAiEApaFx3Gw2wRcDNghJHVVo+zHkUe5b4ltfaTqZKGsMQnQwFDAGBgRV
HSUAoAoGCCsGAQUFBwMB
-----END TRUSTED CERTIFICATE-----
";
const UNUSUAL_PEER: &str = "\
-----BEGIN CERTIFICATE-----
MIIBrDCCAVKgAwIBAgIBADAKBggqhkjOPQQDAjAMMQowCAYDVQQDDAFSMCAXDTI3
MDEwODEzNTAxN1oYDzIxMjYxMjE1MTM1MDE3WjASMRAwDgYDVQQDDAdkYi50ZXN0
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAENC90gA9t09zNKJAYIUUAhb/mPuk4
EKhBxsi4xQn9jye1s+l1KV6V+osF+VxGvasxP3K3F7hu3WN5bhy0f4RRG6OBnDCB
mTAMBgNVHRMEBTADAgEAMCUGA1UdHwEB/wQbMBkwF6AVoBOGEWh0dHA6Ly9hLnRl
c3QvY3JsMCIGA1UdEQQbMBmGEXNwaWZmZTovL2EudGVzdC9ihwQKAAABMB0GA1Ud
DgQWBBSmm1wTlDviSqJx2IHc6xUPxdzcJTAfBgNVHSMEGDAWgBTs1ebKCXxas5h8
2D6LQvo7eOZXzTAKBggqhkjOPQQDAgNIADBFAiEAqQAOet/V6dv1g2g11avyTz8P
QjkKH9l2wZxojXJgJIICIESxsmVjFOzK5+gOM56CwnOw5a58ef3kcn4lviARWVHP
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
