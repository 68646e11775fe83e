//! Certificates and keys as `openssl` and the common tutorials make them. Each case is tried with Redis, too.

mod chains;

use reprise_tests::server::{Launch, free_port, subject_path};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, peers, subject};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, version};
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use tempfile::TempDir;

/// Shell functions for the cases. A case leaves the peer's `my.crt` and `my.key`, and the trusted `ca.crt`, which may be
/// a directory. Keys are of P-256 unless the case makes them first.
const TOOLS: &str = r#"
key() { [ -e $1.key ] || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:${2:-P-256} -out $1.key; }
rsa() { openssl genrsa -traditional -out $1.key ${2:-2048}; }
self() { n=$1; shift; key $n; openssl req -x509 -key $n.key -subj /CN=$n -out $n.crt "$@"; }
# sign NAME ISSUER EXTENSIONS [OPTION]...
sign() {
    n=$1 by=$2; printf "$3" >ext; shift 3; key $n
    if [ -s ext ]; then set -- -extfile ext "$@"; fi
    if [ $by = $n ]; then set -- -signkey $n.key "$@"; else set -- -CA $by.crt -CAkey $by.key -CAcreateserial "$@"; fi
    openssl req -new -key $n.key -subj /CN=${CN:-$n} | openssl x509 -req -out $n.crt "$@"
}
alone() { self my "$@"; cp my.crt ca.crt; }
usual() { self ca; sign my ca $HOST; }
chain() { self ca; sign one ca $CA; sign two one $CA; sign my two "${1-$HOST}"; }
rewrite() { f=$1; shift; "$@" <$f >new; mv new $f; }
CA=basicConstraints=critical,CA:TRUE HOST=subjectAltName=DNS:db.test PASS='-passout pass:secret'
echo secret >password
"#;

/// The files of a case.
struct Files(TempDir);

impl Files {
    fn make(script: &str) -> Files {
        let dir = tempfile::tempdir().unwrap();
        let made = Command::new("sh")
            .args(["-ec", &format!("{TOOLS}{script}")])
            .env(
                "DATA",
                concat!(env!("CARGO_MANIFEST_DIR"), "/tests/certificates"),
            )
            .current_dir(&dir)
            .output()
            .unwrap();
        assert!(
            made.status.success(),
            "{script}: {}",
            String::from_utf8_lossy(&made.stderr)
        );
        std::os::unix::fs::symlink(subject_path(), dir.path().join("reprise-cli")).unwrap();
        Files(dir)
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    fn trusts_directory(&self) -> bool {
        self.0.path().join("ca.crt").is_dir()
    }

    /// A server that shows NAME.crt and requires a certificate, and its TLS port.
    fn serve(&self, launch: Launch, name: &str) -> (Server, u16) {
        let port = free_port();
        let trusted = if self.trusts_directory() {
            "tls-ca-cert-dir"
        } else {
            "tls-ca-cert-file"
        };
        let launch = launch
            .set("tls-port", &port.to_string())
            .set("tls-cert-file", &self.path(&format!("{name}.crt")))
            .set("tls-key-file", &self.path(&format!("{name}.key")))
            .set("tls-key-file-pass", "secret")
            .set(trusted, &self.path("ca.crt"))
            .set("tls-replication", "yes");
        (launch.start(), port)
    }

    /// What a client prints that shows NAME.crt. It has no terminal, so it reads a pass phrase from stdin.
    fn call(&self, client: &Path, port: u16, name: &str, args: &str) -> String {
        let trusted = if self.trusts_directory() {
            "--cacertdir"
        } else {
            "--cacert"
        };
        let line =
            format!("-p {port} --tls {trusted} ca.crt --cert {name}.crt --key {name}.key {args}");
        let output = Command::new("setsid")
            .arg("--wait")
            .arg(client)
            .args(line.split(' '))
            .current_dir(&self.0)
            .stdin(File::open(self.path("password")).unwrap())
            .output()
            .unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into()
    }

    fn our_client(&self) -> PathBuf {
        self.path("reprise-cli").into()
    }
}

fn redis_client(redis: &Launch) -> PathBuf {
    redis.program().with_file_name("redis-cli")
}

/// Both clients reach both servers in both versions of TLS, and our replica reaches its primary.
fn works(script: &str) {
    works_in(&["TLSv1.2", "TLSv1.3"], script);
}

fn works_in_tls_13(script: &str) {
    works_in(&["TLSv1.3"], script);
}

fn works_in(versions: &[&str], script: &str) {
    let files = Files::make(script);
    let mut clients = vec![files.our_client()];
    clients.extend(peers::redis().as_ref().map(redis_client));
    let servers: Vec<_> = [peers::redis().unwrap_or_else(subject), subject()]
        .map(|launch| files.serve(launch.set("repl-diskless-sync", "no"), "my"))
        .into();
    for version in versions {
        for (server, port) in &servers {
            server.ok(&format!("CONFIG SET tls-protocols {version}"));
            for client in &clients {
                let said = files.call(client, *port, "my", "ping");
                let (client, server) = (client.display(), server.program().display());
                assert!(
                    said.starts_with("PONG"),
                    "{client} to {server}, {version}: {said}"
                );
            }
        }
    }
    let replica = &servers[1].0;
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", servers[0].1));
    until(SOON * 2, "the link is up", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
}

/// `my.crt` is refused from a client and from a server, for this reason. A sound certificate works beside it.
fn is_refused(script: &str, why: &str) {
    let files = Files::make(&format!("{script}; self good; cat good.crt >>ca.crt"));
    let ours = files.our_client();
    let call = |client: &Path, port, name| files.call(client, port, name, "ping");
    for launch in peers::redis().into_iter().chain([subject()]) {
        let (server, port) = files.serve(launch, "good");
        assert_eq!(call(&ours, port, "good"), "PONG\n");
        let said = call(&ours, port, "my");
        assert!(
            !said.contains("PONG"),
            "{} accepts it",
            server.program().display()
        );
    }
    let (_server, port) = files.serve(subject(), "my");
    let said = call(&ours, port, "good");
    assert!(said.contains(why), "{said}");
}

macro_rules! cases {
    ($check:ident: $($name:ident: $($argument:literal),+;)+) => {
        $(#[test]
        fn $name() {
            $check($($argument),+);
        })+
    };
}

cases! { works:
    self_signed: "rsa my; alone";
    self_signed_for_a_host: "alone -addext $HOST";
    self_signed_and_no_authority: "sign my my basicConstraints=CA:FALSE; cp my.crt ca.crt";
    self_signed_for_signatures_only: "sign my my keyUsage=digitalSignature; cp my.crt ca.crt";
    self_signed_version_1: "sign my my ''; cp my.crt ca.crt";
    self_signed_with_sha_1: "rsa my; alone -sha1";
    version_1_from_version_1: "sign ca ca ''; sign my ca ''";
    an_authority_as_a_peer: "self ca; sign my ca $CA";
    the_script_of_redis: "rsa ca; rsa my; self ca; CN=Generic-cert sign my ca keyUsage=digitalSignature,keyEncipherment";
    critical_policies: "self ca; sign my ca certificatePolicies=critical,1.2.3.4";
    within_name_constraints: "self ca -addext nameConstraints=critical,permitted\\;DNS:test; CN=db.test sign my ca ''";

    chain_in_order: "chain; cat two.crt one.crt >>my.crt";
    chain_in_odd_order: "chain; self other; cat ca.crt other.crt one.crt two.crt one.crt >>my.crt";
    chain_of_version_1: "chain ''; cat two.crt one.crt >>my.crt";
    chain_among_the_authorities: "chain; cat one.crt two.crt >>ca.crt";
    whole_chain_as_authorities: "chain; cat two.crt one.crt ca.crt >>my.crt; cp my.crt ca.crt";
    directory_of_authorities: "usual; mkdir d; mv ca.crt d; echo text >d/README; openssl rehash d; mv d ca.crt";
    intermediate_marked_as_trusted: "chain; openssl x509 -addtrust anyExtendedKeyUsage -in two.crt >ca.crt";
    authority_renewed_with_another_type_of_key: "rsa ca; self ca; CN=ca sign new new $CA; cat new.crt >>ca.crt; sign my new authorityKeyIdentifier=none";
    authority_before_its_renewal_with_another_type_of_key: "rsa ca; self ca; sign my ca authorityKeyIdentifier=none; CN=ca sign new new $CA; cat new.crt >>ca.crt";
    renewed_authority: "sign ca ca $CA -days -1; mv ca.crt old; usual; rewrite ca.crt cat old -";

    rsa_2560: "rsa my 2560; usual";
    rsa_4096_with_sha_512: "rsa ca 4096; cp ca.key my.key; self ca; sign my ca $HOST -sha512";
    rsa_8192: "cp $DATA/rsa-8192.pem my.key; cp my.key ca.key; usual";
    rsa_with_exponent_3: "openssl genrsa -3 -out my.key 2048; usual";
    rsa_pss_signature: "rsa ca; self ca; sign my ca $HOST -sigopt rsa_padding_mode:pss";
    p_256_with_sha_512: "self ca; sign my ca $HOST -sha512";
    p_384: "key ca P-384; key my P-384; usual";
    p_521: "key ca P-521; key my P-521; usual";
    ed25519: "openssl genpkey -algorithm ed25519 -out my.key; cp my.key ca.key; usual";

    key_after_ec_parameters: "openssl ecparam -name prime256v1 -genkey -out my.key; usual";
    key_without_its_public_part: "usual; rewrite my.key openssl ec -no_public";
    key_with_aes: "usual; rewrite my.key openssl pkey -aes128 $PASS";
    key_with_3des: "usual; rewrite my.key openssl pkey -des3 $PASS";
    key_with_hmac_sha_1: "usual; rewrite my.key openssl pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1 $PASS";
    key_with_scrypt: "usual; rewrite my.key openssl pkcs8 -topk8 -scrypt -scrypt_N 16 $PASS";
    key_with_hmac_sha_512: "usual; rewrite my.key openssl pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA512 $PASS";
    ed25519_key_as_in_pkcs_12: "openssl genpkey -algorithm ed25519 | openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES $PASS >sealed; openssl pkey -passin pass:secret <sealed >my.key; usual; mv sealed my.key";
    key_as_in_pkcs_12: "usual; rewrite my.key openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES $PASS";
    old_key_with_3des: "rsa my; usual; rewrite my.key openssl rsa -traditional -des3 $PASS";
    old_key_with_aes_128: "usual; rewrite my.key openssl ec -aes128 $PASS";
    old_key_with_aes_192: "usual; rewrite my.key openssl ec -aes192 $PASS";
    old_key_with_aes_256: "usual; rewrite my.key openssl ec -aes256 $PASS";

    one_file_for_all: "alone; cat my.key ca.crt >my.crt; cp my.crt my.key; cp my.crt ca.crt";
    one_file_with_an_old_key: "usual; openssl ec -aes256 $PASS <my.key >>my.crt; cp my.crt my.key";
    exported_from_pkcs_12: "usual; openssl pkcs12 -export -in my.crt -inkey my.key -name Zoë $PASS | openssl pkcs12 -passin pass:secret $PASS >my.key.new; cp my.key.new my.crt; mv my.key.new my.key";
    text_before_the_blocks: "usual; for f in my.crt ca.crt; do rewrite $f openssl x509 -text; done; rewrite my.key openssl pkey -text";
    files_from_windows: "usual; rewrite my.key openssl ec -des3 $PASS; for f in my.crt my.key ca.crt; do rewrite $f sed '1s/^/\u{feff}/; s/$/ \\r/'; done";
    trusted_certificates: "usual; rewrite my.crt openssl x509 -trustout; rewrite ca.crt openssl x509 -addtrust serverAuth -addtrust clientAuth";
}

cases! { works_in_tls_13:
    rsa_pss_keys: "openssl genpkey -algorithm RSA-PSS -out my.key; cp my.key ca.key; usual";
    rsa_pss_key_as_in_pkcs_12: "openssl genpkey -algorithm RSA-PSS -pkeyopt rsa_pss_keygen_md:sha384 -pkeyopt rsa_pss_keygen_mgf1_md:sha384 -out my.key; alone -sha384; rewrite my.key openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES $PASS";
    rsa_pss_key_for_one_hash: "openssl genpkey -algorithm RSA-PSS -pkeyopt rsa_pss_keygen_md:sha384 -pkeyopt rsa_pss_keygen_mgf1_md:sha384 -out my.key; alone -sha384";
}

cases! { is_refused:
    refused_self_signed_stranger: "self my; self ca", "UnknownIssuer";
    refused_namesake_of_a_trusted_one: "alone; rm my.key; self my", "UnknownIssuer";
    refused_stranger_with_its_own_root: "usual; cat ca.crt >>my.crt; : >ca.crt", "UnknownIssuer";
    refused_expired_self_signed: "sign my my $CA -days -1; cp my.crt ca.crt", "expired";
    refused_expired_version_1: "self ca; sign my ca '' -days -1", "expired";
    refused_expired_intermediate: "self ca; sign one ca $CA -days -1; sign my one ''; cat one.crt >>my.crt", "expired";
    refused_expired_authority: "sign ca ca $CA -days -1; sign my ca $HOST", "expired";
    refused_other_purpose: "alone -addext extendedKeyUsage=codeSigning", "InvalidPurpose";
    refused_unknown_critical_extension: "alone -addext 1.2.3.4=critical,ASN1:NULL", "unhandled critical extension";
    refused_issued_by_a_peer: "self ca; sign one ca $HOST; sign my one ''; cat one.crt >>my.crt", "invalid CA certificate";
    refused_issued_by_version_1: "self ca; sign one ca ''; sign my one ''; cat one.crt >>my.crt", "invalid CA certificate";
    refused_issued_by_a_trusted_peer: "sign ca ca basicConstraints=CA:FALSE; sign my ca $HOST", "invalid CA certificate";
    refused_issuer_that_may_not_sign: "self ca; sign one ca $CA'\nkeyUsage=digitalSignature'; sign my one $HOST; cat one.crt >>my.crt", "UnknownIssuer";
    refused_chain_too_long: "sign ca ca $CA,pathlen:0; sign one ca $CA; sign my one $HOST; cat one.crt >>my.crt", "path length";
    refused_name_outside_constraints: "self ca -addext nameConstraints=critical,permitted\\;DNS:example; sign my ca $HOST", "permitted subtree violation";
    refused_common_name_outside_constraints: "self ca -addext nameConstraints=critical,permitted\\;DNS:example; CN=db.test sign my ca ''", "permitted subtree violation";
    refused_rejected_authority: "usual; rewrite ca.crt openssl x509 -addreject serverAuth -addreject clientAuth", "certificate rejected";
    refused_signed_with_sha_1: "rsa ca; self ca; sign my ca $HOST -sha1", "signed with SHA-1";
    refused_rsa_pss_with_sha_1: "rsa ca; self ca; sign my ca $HOST -sha1 -sigopt rsa_padding_mode:pss", "signed with SHA-1";
    refused_intermediate_without_its_root: "chain; cp two.crt ca.crt", "the root of its authority is not among";
    refused_signed_by_rsa_1024: "rsa ca 1024; usual", "too weak";
}

#[test]
fn keys_can_be_exchanged_on_p_521() {
    let files = Files::make("alone");
    let (_server, port) = files.serve(subject(), "my");
    Files::make(&format!(
        "printf 'PING\\r\\nQUIT\\r\\n' | openssl s_client -quiet -connect 127.0.0.1:{port} -groups P-521 -cert {} -key {} | grep PONG",
        files.path("my.crt"),
        files.path("my.key"),
    ));
}

#[test]
fn keys_that_cannot_be_used_are_explained() {
    let files = Files::make(
        "usual; key other; rsa weak 1024; openssl ec -des3 -passout pass:other <my.key >old.key
         openssl pkey -des3 -passout pass:other <my.key >new.key",
    );
    let (server, _) = files.serve(subject(), "my");
    for (name, why) in [
        ("other.key", "it is not the key of the certificate"),
        ("weak.key", "it is damaged, or none of RSA with 2048"),
        ("old.key", "the password is wrong"),
        ("new.key", "the password is wrong"),
        ("my.crt", "no private key in PEM form in it"),
    ] {
        let path = files.path(name);
        assert!(
            server
                .run(&format!("CONFIG SET tls-key-file {path}"))
                .is_error()
        );
        assert!(server.log().contains(&format!("{path}: {why}")), "{name}");
    }
}

#[test]
fn a_trusted_certificate_is_of_no_use_without_its_key() {
    let files = Files::make(
        "self my; key other; self root; sign server root subjectAltName=DNS:db.test; cp my.crt ca.crt",
    );
    let (_server, port) = files.serve(subject(), "server");
    let certificate = |name| CertificateDer::from_pem_file(files.path(name)).unwrap();
    let is_served = |version, key| {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let key = PrivateKeyDer::from_pem_file(files.path(key)).unwrap();
        let key = provider.key_provider.load_private_key(key).unwrap();
        let shown = SingleCertAndKey::from(CertifiedKey::new(vec![certificate("my.crt")], key));
        let mut roots = RootCertStore::empty();
        roots.add(certificate("root.crt")).unwrap();
        let config = (ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[version]))
        .unwrap()
        .with_root_certificates(roots)
        .with_client_cert_resolver(Arc::new(shown));
        let session = ClientConnection::new(Arc::new(config), "db.test".try_into().unwrap());
        let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let mut stream = StreamOwned::new(session.unwrap(), socket);
        stream.write_all(b"PING\r\n").is_ok() && stream.read_exact(&mut [0; 7]).is_ok()
    };
    for version in [&version::TLS12, &version::TLS13] {
        assert!(is_served(version, "my.key"));
        assert!(!is_served(version, "other.key"));
    }
}

#[test]
fn peers_that_know_only_the_root_get_the_chain_from_the_authorities() {
    let files =
        Files::make("chain; cp ca.crt root.crt; cat one.crt two.crt >>ca.crt; sign client ca ''");
    let (server, port) = files.serve(subject(), "my");
    let ping = |name, args| files.call(&files.our_client(), port, name, args);
    assert_eq!(ping("client", "--cacert root.crt ping"), "PONG\n");
    server.ok(&format!(
        "CONFIG SET tls-ca-cert-file {}",
        files.path("root.crt")
    ));
    assert_eq!(ping("my", "ping"), "PONG\n");
}

#[test]
fn the_client_checks_the_name_only_if_the_certificate_could_be_another_servers() {
    for (script, host, is_accepted) in [
        ("usual", "-h 127.0.0.2", false),
        ("usual", "-h 127.0.0.2 --sni db.test", true),
        ("usual", "-h localhost", true),
        ("self ca; sign my ca ''", "-h 127.0.0.2", true),
        (
            "self ca; sign my ca subjectAltName=IP:127.0.0.2",
            "-h 127.0.0.2",
            true,
        ),
        (
            "self ca; sign my ca subjectAltName=DNS:*.db.test",
            "-h 127.0.0.2 --sni a.db.test",
            true,
        ),
        ("alone -addext $HOST", "-h 127.0.0.2", true),
    ] {
        let files = Files::make(script);
        let (_server, port) = files.serve(subject().set("bind", "127.0.0.1 127.0.0.2"), "my");
        let said = files.call(&files.our_client(), port, "my", &format!("{host} ping"));
        let expected = if is_accepted {
            "PONG"
        } else {
            "not for 127.0.0.2"
        };
        assert!(said.contains(expected), "{script}, {host}: {said}");
    }
}

#[test]
fn the_client_checks_the_authorities_of_the_system_like_its_own() {
    for (script, host, expected) in [
        ("usual", "db.test", "PONG"),
        ("usual", "localhost", "not for localhost"),
        ("self ca; CN=db.test sign my ca ''", "db.test", "PONG"),
        ("self ca; CN=db sign my ca ''", "db", "not for db"),
        (
            "self ca -addext nameConstraints=permitted\\;DNS:test; CN='*.db.example' sign my ca ''",
            "a.db.example",
            "permitted subtree violation",
        ),
        (
            "sign ca ca $CA -days -1; sign my ca $HOST",
            "db.test",
            "expired",
        ),
    ] {
        let files = Files::make(script);
        let (server, port) = files.serve(subject(), "my");
        server.ok("CONFIG SET tls-auth-clients no");
        let output = Command::new(files.our_client())
            .args(format!("-p {port} --tls --sni {host} ping").split(' '))
            .env("SSL_CERT_FILE", files.path("ca.crt"))
            .output()
            .unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains(expected), "{script}, {host}: {said}");
    }
}

#[test]
fn the_log_says_when_no_root_is_trusted() {
    let files = Files::make("chain");
    let (server, _) = files.serve(subject(), "my");
    assert!(!server.log().contains("no root certificate"));
    server.ok(&format!(
        "CONFIG SET tls-ca-cert-file {}",
        files.path("two.crt")
    ));
    assert!(server.log().contains("no root certificate"));
}

#[test]
fn one_self_signed_certificate_serves_a_cluster() {
    let files = Files::make("alone");
    let node = || {
        subject()
            .set("cluster-enabled", "yes")
            .set("tls-cluster", "yes")
    };
    let nodes = [(); 3].map(|()| files.serve(node(), "my"));
    let addresses = nodes
        .each_ref()
        .map(|(_, port)| format!("127.0.0.1:{port}"));
    let create = format!("--cluster create {} --cluster-yes", addresses.join(" "));
    let said = files.call(&files.our_client(), nodes[0].1, "my", &create);
    assert!(said.contains("All 16384 slots covered"), "{said}");
}

#[test]
fn one_self_signed_certificate_serves_a_sentinel() {
    let files = Files::make("alone");
    let (primary, port) = files.serve(subject(), "my");
    let launch =
        (subject().arg("--sentinel")).add("sentinel", &format!("monitor main 127.0.0.1 {port} 1"));
    let (sentinel, _) = files.serve(launch, "my");
    let id = primary.conn().info("server", "run_id");
    until(SOON * 2, "the sentinel has heard from the primary", || {
        format!("{:?}", sentinel.run("SENTINEL MASTER main")).contains(&id)
    });
}

#[test]
fn info_and_metrics_say_when_certificates_expire() {
    const DAY: u64 = 24 * 3600;
    let files = Files::make(
        "self ca -days 50; sign my ca $HOST -days 10 -set_serial 0x8A; sign new ca $HOST -days 20 -set_serial 11
         sign old ca $HOST -days -1; self other -days 40 -set_serial 12; cat other.crt >>ca.crt",
    );
    let metrics_port = free_port();
    let launch = (subject().set("metrics-port", &metrics_port.to_string()))
        .set("tls-auto-reload-interval", "1");
    let (server, _) = files.serve(launch, "my");
    let days = |seconds: &str| seconds.parse::<u64>().unwrap().div_ceil(DAY);
    let info = |role: &str| {
        let field = |name| {
            server
                .conn()
                .info("tls", &format!("tls_{role}_cert_{name}"))
        };
        (field("serial"), days(&field("expires_in_seconds")))
    };
    let metric = |role: &str| {
        let mut socket = TcpStream::connect(("127.0.0.1", metrics_port)).unwrap();
        socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let text = std::io::read_to_string(socket).unwrap();
        let series = format!("redis_tls_cert_expires_in_seconds{{cert=\"{role}\"}} ");
        text.lines()
            .find_map(|line| line.strip_prefix(&series))
            .map(days)
    };
    assert_eq!(
        (info("server"), metric("server")),
        (("8A".into(), 10), Some(10))
    );
    assert_eq!((info("ca"), metric("ca")), (("0C".into(), 40), Some(40)));
    assert_eq!(
        (info("client"), metric("client")),
        (("none".into(), 0), None)
    );
    assert!(server.run("INFO").text().contains("# TLS\r\n"));

    let (cert, key) = (files.path("old.crt"), files.path("old.key"));
    server.ok(&format!(
        "CONFIG SET tls-client-cert-file {cert} tls-client-key-file {key}"
    ));
    assert_eq!(metric("client"), Some(0));
    for end in ["crt", "key"] {
        std::fs::rename(
            files.path(&format!("new.{end}")),
            files.path(&format!("my.{end}")),
        )
        .unwrap();
    }
    until(SOON, "the files are read again", || {
        info("server") == ("0B".into(), 20)
    });
    server.ok("CONFIG SET tls-port 0 tls-replication no");
    assert_eq!(metric("server"), None);
}
