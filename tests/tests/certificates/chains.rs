//! Generated chains of certificates, valid and broken: we must accept those that Redis accepts, and no others.
//!
//! Each chain is shown by a client to both servers, and by a server to both replicas and both command-line clients. The
//! test itself shows it, since a real peer would refuse to load some of them.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use reprise_tests::server::{Launch, free_port, subject_path};
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, eventually};
use reprise_tests::{Server, peers, subject};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};
use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use tempfile::TempDir;

/// How many chains have two random traits. Before them, each trait has a chain of its own.
const PAIRS: usize = 50;

/// What is unusual about a chain, harmful or not. `leaf`, `issuer` (the leaf's) and `root` are followed by an extension
/// in the notation of `openssl x509 -extfile` (empty to leave it out), or by one of the settings in [`Member::new`].
const TRAITS: &[&str] = &[
    "",
    // Times and trust.
    "leaf days=-1",
    "issuer days=-1",
    "root days=-1",
    "root days=-1 | issuer place=trusted",
    "issuer place=nowhere",
    "root place=sent",
    "root place=nowhere | issuer place=trusted",
    "root place=nowhere | issuer place=trusted | issuer trust=-addtrust clientAuth",
    "root trust=-addtrust serverAuth",
    "root trust=-addtrust anyExtendedKeyUsage",
    "root trust=-addreject emailProtection",
    "root trust=-addreject serverAuth",
    "root trust=-addtrust clientAuth -addreject anyExtendedKeyUsage",
    "root trust=-addtrust clientAuth | root extendedKeyUsage=serverAuth",
    "leaf signer=stranger",
    "issuer signer=stranger | issuer place=trusted",
    // Namesakes without key identifiers.
    "leaf name=upper | leaf authorityKeyIdentifier=none",
    "leaf name=upper | leaf authorityKeyIdentifier=none | issuer key=rsa-2048",
    "issuer name=root | issuer key=rsa-2048 | issuer place=sent | issuer authorityKeyIdentifier=none | leaf authorityKeyIdentifier=none",
    // Who may issue.
    "issuer basicConstraints=CA:FALSE",
    "issuer basicConstraints= | issuer keyUsage=keyCertSign",
    "issuer keyUsage=digitalSignature",
    "issuer version=1",
    "root basicConstraints=CA:FALSE",
    "root basicConstraints=",
    "root basicConstraints= | root keyUsage=keyCertSign",
    "root keyUsage=cRLSign",
    "root version=1 | leaf version=1",
    "root basicConstraints=CA:TRUE,pathlen:0",
    "root basicConstraints=CA:TRUE,pathlen:0 | issuer place=trusted",
    "root basicConstraints=CA:TRUE,pathlen:1",
    "issuer basicConstraints=CA:TRUE,pathlen:0",
    "leaf basicConstraints=CA:TRUE",
    "leaf basicConstraints=CA:FALSE,pathlen:0",
    // Purposes.
    "leaf extendedKeyUsage=serverAuth",
    "leaf extendedKeyUsage=clientAuth",
    "leaf extendedKeyUsage=anyExtendedKeyUsage",
    "issuer extendedKeyUsage=serverAuth",
    "root extendedKeyUsage=serverAuth",
    "leaf keyUsage=critical,digitalSignature",
    "leaf keyUsage=keyEncipherment | leaf key=rsa-2048",
    "leaf keyUsage=keyCertSign",
    "leaf nsCertType=server",
    // Name constraints.
    "root nameConstraints=critical,permitted;DNS:test",
    "root nameConstraints=critical,permitted;DNS:example | issuer place=trusted",
    "issuer nameConstraints=excluded;DNS:db.test",
    "root nameConstraints=permitted;DNS:test | leaf name=admin.example | leaf subjectAltName=URI:spiffe://a.test/b",
    "root nameConstraints=permitted;DNS:test | leaf name=admin.example",
    "root nameConstraints=permitted;DNS:test | leaf name=*.db.example | leaf subjectAltName=",
    "root nameConstraints=permitted;DNS:test | leaf name=admin.example. | leaf subjectAltName=",
    "root nameConstraints=permitted;DNS:test | leaf name=J. Smith | leaf subjectAltName=",
    "root nameConstraints=critical,permitted;URI:.test | leaf subjectAltName=URI:spiffe://a.test/b",
    "root nameConstraints=critical,permitted;URI:.test | leaf subjectAltName=URI:spiffe://a.example/b",
    "issuer nameConstraints=critical,permitted;email:a.test | leaf subjectAltName=email:b@a.test",
    "issuer nameConstraints=critical,permitted;email:a.test | leaf subjectAltName=email:b@a.example",
    "root nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 | leaf subjectAltName=IP:10.1.2.3",
    "root nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 | leaf subjectAltName=IP:11.1.2.3",
    "root nameConstraints=permitted;dirName:names\n[names]\nCN=lower",
    "issuer nameConstraints=permitted;dirName:names\n[names]\nCN=leaf",
    // Other extensions.
    "leaf 1.2.3.4=critical,ASN1:NULL",
    "root 1.2.3.4=critical,ASN1:NULL",
    "leaf crlDistributionPoints=critical,URI:http://a.test/crl",
    "issuer certificatePolicies=critical,1.2.3.4 | issuer policyConstraints=critical,requireExplicitPolicy:0",
    // Algorithms.
    "leaf hash=sha1",
    "issuer hash=sha1 | issuer place=trusted",
    "root hash=sha1",
    "leaf hash=sha224",
    "issuer key=rsa-1024",
    "root key=rsa-1024",
    "root key=rsa-2048",
];

/// One certificate of a chain: its settings and extensions, by name.
struct Member(BTreeMap<&'static str, &'static str>);

impl Member {
    /// `place` is `sent` (by the peer), `trusted` (in the CA file), `both` or `nowhere`.
    fn new(
        name: &'static str,
        place: &'static str,
        extension: (&'static str, &'static str),
    ) -> Member {
        let settings = [
            ("name", name),
            ("key", name),
            ("place", place),
            ("days", "2"),
            ("hash", "sha256"),
            ("version", "3"),
            ("signer", ""),
            ("trust", ""),
        ];
        Member(settings.into_iter().chain([extension]).collect())
    }

    fn take(&mut self, setting: &str) -> &'static str {
        self.0.remove(setting).unwrap()
    }
}

fn below(limit: usize, rng: &mut ChaCha8Rng) -> usize {
    rng.next_u32() as usize % limit
}

/// From the root to the leaf. With one member, the leaf is its own issuer and root.
fn plan(length: usize, chosen: &[usize], rng: &mut ChaCha8Rng) -> Vec<Member> {
    let authority = ("basicConstraints", "critical,CA:TRUE");
    let mut members = Vec::new();
    // OpenSSL looks for the issuer of a trusted certificate only among the trusted ones.
    let mut is_sent = false;
    for name in &["root", "upper", "lower"][..length - 1] {
        is_sent |= *name != "root" && below(2, rng) == 0;
        let place = if is_sent {
            "sent"
        } else {
            ["trusted", "both"][below(2, rng)]
        };
        members.push(Member::new(name, place, authority));
    }
    let place = if length == 1 { "both" } else { "sent" };
    members.push(Member::new(
        "leaf",
        place,
        ("subjectAltName", "DNS:db.test"),
    ));
    let changes = chosen.iter().flat_map(|&at| TRAITS[at].split(" | "));
    for (who, change) in changes.filter_map(|change| change.split_once(' ')) {
        let at = match who {
            "root" => 0,
            "issuer" => length.saturating_sub(2),
            _ => length - 1,
        };
        let (name, value) = change.split_once('=').unwrap();
        members[at].0.insert(name, value);
    }
    members
}

/// A directory with keys, in which chains are made.
struct Maker {
    dir: TempDir,
    /// Certificates in PEM form, by all that they depend on. Most are in many chains, and `openssl` is slow to start.
    made: BTreeMap<String, String>,
}

impl Maker {
    fn new() -> Maker {
        let made = Maker {
            dir: tempfile::tempdir().unwrap(),
            made: BTreeMap::new(),
        };
        for key in [
            "root", "upper", "lower", "leaf", "stranger", "rsa-1024", "rsa-2048",
        ] {
            let algorithm = match key.strip_prefix("rsa-") {
                Some(bits) => format!("RSA -pkeyopt rsa_keygen_bits:{bits}"),
                None => "EC -pkeyopt ec_paramgen_curve:P-256".into(),
            };
            made.openssl(
                &format!("genpkey -out {key}.key -algorithm {algorithm}"),
                &[],
            );
            made.openssl(&format!("pkey -in {key}.key -pubout -out {key}.pub"), &[]);
        }
        made
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn openssl(&self, line: &str, more: &[&str]) -> String {
        let mut command = Command::new("openssl");
        let command = command.args(line.split_whitespace()).args(more);
        let output = command.current_dir(&self.dir).output().unwrap();
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Returns what the peer shows, and the content of the CA file. `None` if the leaf's key is too weak to sign with.
    fn make(&mut self, members: Vec<Member>) -> Option<(Arc<SingleCertAndKey>, String)> {
        let (mut sent, mut trusted) = (Vec::new(), String::new());
        let mut issuer: Option<(&str, &str, &str)> = None;
        let leaf = members.len() - 1;
        for (at, mut member) in members.into_iter().enumerate() {
            let [name, key, place, days, hash, version, signer, trust] = [
                "name", "key", "place", "days", "hash", "version", "signer", "trust",
            ]
            .map(|setting| member.take(setting));
            let mut line = format!("x509 -new -days {days} -{hash} -set_serial {}", at + 1);
            line += &match issuer {
                None => format!(" -key {key}.key"),
                Some((_, by, _)) if signer.is_empty() => {
                    format!(" -force_pubkey {key}.pub -CA issuer.crt -CAkey {by}.key")
                }
                Some((issuer, ..)) => {
                    // Without key identifiers, only the signature tells this issuer from the real one.
                    member.0.insert("authorityKeyIdentifier", "none");
                    self.openssl(
                        &format!("x509 -new -key {signer}.key -out issuer.crt -subj /CN={issuer}"),
                        &[],
                    );
                    format!(" -force_pubkey {key}.pub -CA issuer.crt -CAkey {signer}.key")
                }
            };
            if version == "3" {
                let extensions = member.0.iter().filter(|(_, value)| !value.is_empty());
                let text: String = extensions
                    .map(|(name, value)| format!("{name}={value}\n"))
                    .collect();
                fs::write(self.path("extensions"), text).unwrap();
                line += " -extfile extensions";
            }
            let recipe = format!("{line} {name} {issuer:?} {:?}", member.0);
            if !self.made.contains_key(&recipe) {
                let pem = self.openssl(&line, &["-subj", &format!("/CN={name}")]);
                self.made.insert(recipe.clone(), pem);
            }
            let pem = self.made[&recipe].clone();
            fs::write(self.path("issuer.crt"), &pem).unwrap();
            if matches!(place, "sent" | "both") || at == leaf {
                sent.insert(0, CertificateDer::from_pem_slice(pem.as_bytes()).unwrap());
            }
            if matches!(place, "trusted" | "both") {
                trusted += &match trust {
                    "" => pem,
                    _ => self.openssl(&format!("x509 -in issuer.crt {trust}"), &[]),
                };
            }
            issuer = Some((name, key, version));
        }
        let key = PrivateKeyDer::from_pem_file(self.path(&format!("{}.key", issuer?.1))).unwrap();
        let key = default_provider().key_provider.load_private_key(key).ok()?;
        Some((Arc::new(CertifiedKey::new(sent, key).into()), trusted))
    }
}

/// A server and the client that comes with it.
struct Judge {
    server: Server,
    tls_port: u16,
    client: PathBuf,
}

impl Judge {
    fn start(launch: Launch, client: PathBuf, own: &Authority) -> Judge {
        let tls_port = free_port();
        let launch = own.serve(launch, "server", tls_port);
        let launch = (launch.set("tls-auth-clients", "yes")).set("tls-replication", "yes");
        Judge {
            server: launch.start(),
            tls_port,
            client,
        }
    }

    /// Whether the server accepts the chain from a client, the server from its primary, and the client from a server.
    fn verdicts(
        &self,
        shown: &Arc<SingleCertAndKey>,
        trusted: &Path,
        own: &Authority,
    ) -> [bool; 3] {
        (self.server).ok(&format!(
            "CONFIG SET tls-ca-cert-file {}",
            trusted.display()
        ));
        let as_client = self.serves(shown, own);
        let (as_primary, _) = is_spoken_to(shown, |port| {
            self.server.ok(&format!("REPLICAOF 127.0.0.1 {port}"))
        });
        self.server.ok("REPLICAOF NO ONE");
        let (as_server, mut client) = is_spoken_to(shown, |port| {
            let mut command = Command::new(&self.client);
            command.args([
                "-h",
                "127.0.0.1",
                "-p",
                &port.to_string(),
                "--tls",
                "--cacert",
            ]);
            let command = command.arg(trusted).arg("ping");
            command
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap()
        });
        client.wait().unwrap();
        [as_client, as_primary, as_server]
    }

    fn serves(&self, shown: &Arc<SingleCertAndKey>, own: &Authority) -> bool {
        let mut roots = RootCertStore::empty();
        (roots.add(CertificateDer::from_pem_file(own.path("ca.crt")).unwrap())).unwrap();
        let config = (ClientConfig::builder_with_provider(default_provider().into())
            .with_safe_default_protocol_versions())
        .unwrap()
        .with_root_certificates(roots);
        let config = Arc::new(config.with_client_cert_resolver(shown.clone()));
        let session = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
        let socket = TcpStream::connect(("127.0.0.1", self.tls_port)).unwrap();
        let mut stream = StreamOwned::new(session, prepared(socket));
        stream.write_all(b"PING\r\n").is_ok() && stream.read_exact(&mut [0; 7]).is_ok()
    }
}

/// Shows the chain as a server to whom `connect` starts. Returns whether a command arrives, and the result of `connect`.
fn is_spoken_to<T>(shown: &Arc<SingleCertAndKey>, connect: impl FnOnce(u16) -> T) -> (bool, T) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let started = connect(listener.local_addr().unwrap().port());
    let (socket, _) = eventually(SOON, "the peer connects", || listener.accept().ok());
    let config = (ServerConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions())
    .unwrap()
    .with_no_client_auth()
    .with_cert_resolver(shown.clone());
    let session = ServerConnection::new(Arc::new(config)).unwrap();
    let mut stream = StreamOwned::new(session, prepared(socket));
    (stream.read_exact(&mut [0]).is_ok(), started)
}

fn prepared(socket: TcpStream) -> TcpStream {
    socket.set_nonblocking(false).unwrap();
    socket.set_nodelay(true).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket
}

#[test]
fn our_verdict_on_generated_chains_is_that_of_redis() {
    let Some(redis) = peers::redis() else { return };
    let own = Authority::new();
    own.issue("server");
    let mut maker = Maker::new();
    std::os::unix::fs::symlink(subject_path(), maker.path("reprise-cli")).unwrap();
    let judges = [
        (super::redis_client(&redis), redis),
        (maker.path("reprise-cli"), subject()),
    ];
    let judges = judges.map(|(client, launch)| Judge::start(launch, client, &own));
    // A CA file may not be empty.
    let unrelated = fs::read_to_string(own.path("ca.crt")).unwrap();
    let file = maker.path("trusted.crt");

    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let (mut differences, mut accepted, mut refused) = (Vec::new(), 0, 0);
    for case in 0..TRAITS.len() + PAIRS {
        let (length, chosen) = match case < TRAITS.len() {
            true => (3, vec![case]),
            false => (
                1 + below(4, &mut rng),
                [(); 2].map(|()| below(TRAITS.len(), &mut rng)).into(),
            ),
        };
        let members = plan(length, &chosen, &mut rng);
        let places: Vec<_> = members.iter().map(|member| member.0["place"]).collect();
        let Some((shown, trusted)) = maker.make(members) else {
            continue;
        };
        fs::write(&file, trusted + &unrelated).unwrap();
        let [theirs, ours] = (judges.each_ref()).map(|judge| judge.verdicts(&shown, &file, &own));
        accepted += usize::from(theirs == [true; 3]);
        refused += usize::from(theirs == [false; 3]);
        if theirs != ours {
            let traits: Vec<_> = chosen.iter().map(|&at| TRAITS[at]).collect();
            differences.push(format!(
                "{traits:?}, {places:?}: Redis {theirs:?}, we {ours:?}"
            ));
        }
    }
    assert!(
        differences.is_empty(),
        "{} chains differ in being accepted from a client, from a primary, and by the client:\n{}",
        differences.len(),
        differences.join("\n")
    );
    assert!(
        accepted >= 20 && refused >= 20,
        "{accepted} were accepted, {refused} refused"
    );
}
