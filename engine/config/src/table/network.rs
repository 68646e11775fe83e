//! Ports and TLS: rows of the table of directives.

subject! {
    ["Network"]
    /// The TCP port for clients; 0 for none.
    port: u16 = 6379, "port" => PORT, [APPLIED_BY_RUNTIME];
    /// The addresses to listen on. `*` is every IPv4 address and `::*` every IPv6 address. A `-` in front skips an address
    /// that is not available.
    bind: BindList = BindList::default(), "bind", [MULTI | APPLIED_BY_RUNTIME | VOLATILE];
    /// The local address of connections to other servers; empty lets the system choose.
    bind_source_addr: String = text(""), "bind-source-addr";
    /// Whether only clients on the same machine are served while the default user has no password.
    protected_mode: bool = true, "protected-mode";
    /// How many new connections the kernel queues until the server accepts them.
    tcp_backlog: u32 = 511, "tcp-backlog" => COUNT, [IMMUTABLE];
    /// Seconds of silence after which TCP keepalive probes are sent; 0 for none.
    tcp_keepalive: u32 = 300, "tcp-keepalive" => COUNT;
    /// The path of a Unix socket for clients; empty for none.
    unixsocket: String = text(""), "unixsocket", [IMMUTABLE];
    /// The mode of the Unix socket. 0 keeps the mode that the umask gives.
    unixsocketperm: u32 = 0, "unixsocketperm" => Rule::range(0, 0o777).with_unit(Unit::Octal), [IMMUTABLE];
    /// The group that owns the Unix socket; empty keeps that of the process.
    unixsocketgroup: String = text(""), "unixsocketgroup", [IMMUTABLE | UNLISTED];
    /// Whether clients may connect with Multipath TCP.
    mptcp: bool = false, "mptcp", [IMMUTABLE | UNLISTED];
    rdma_bind: BindList = BindList(vec![]), "rdma-bind", [MULTI | IMMUTABLE | UNLISTED];
    rdma_port: u16 = 0, "rdma-port" => PORT, [IMMUTABLE | UNLISTED];
    rdma_rx_size: u32 = 1 << 20, "rdma-rx-size" => Rule::memory(64 << 10, 16 << 20), [IMMUTABLE | UNLISTED];
    rdma_completion_vector: i32 = -1, "rdma-completion-vector" => Rule::range(-1, 1024), [IMMUTABLE | UNLISTED];
    /// A mark for listening sockets (`SO_MARK`), which routing and firewall rules can match; 0 for none.
    socket_mark_id: u32 = 0, "socket-mark-id" => Rule::range(0, u32::MAX as i128), [IMMUTABLE];
    /// Seconds after which an idle client is disconnected; 0 for never.
    timeout: u32 = 0, "timeout" => COUNT;

    ["TLS"]
    /// The port for clients that use TLS; 0 for none.
    tls_port: u16 = 0, "tls-port" => PORT, [APPLIED_BY_RUNTIME];
    /// The server's certificate and its chain, in PEM form.
    tls_cert_file: String = text(""), "tls-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The private key of that certificate, in PEM form.
    tls_key_file: String = text(""), "tls-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The passphrase of `tls-key-file`, if it is encrypted.
    tls_key_file_pass: Vec<u8> = vec![], "tls-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    /// A second certificate, with another type of key. It is shown to peers that cannot verify a signature by the first.
    tls_alt_cert_file: String = text(""), "tls-alt-cert-file", [UNLISTED | VOLATILE | APPLIED_BY_RUNTIME];
    /// The private key of `tls-alt-cert-file`.
    tls_alt_key_file: String = text(""), "tls-alt-key-file", [UNLISTED | VOLATILE | APPLIED_BY_RUNTIME];
    /// The passphrase of `tls-alt-key-file`, if it is encrypted.
    tls_alt_key_file_pass: Vec<u8> = vec![], "tls-alt-key-file-pass", [UNLISTED | SENSITIVE | APPLIED_BY_RUNTIME];
    /// The certificate for connections to other servers; empty uses `tls-cert-file`.
    tls_client_cert_file: String = text(""), "tls-client-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The private key of `tls-client-cert-file`.
    tls_client_key_file: String = text(""), "tls-client-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The passphrase of `tls-client-key-file`, if it is encrypted.
    tls_client_key_file_pass: Vec<u8> = vec![], "tls-client-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    tls_dh_params_file: String = text(""), "tls-dh-params-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// A file with the certificates that are trusted to sign those of clients and other servers.
    tls_ca_cert_file: String = text(""), "tls-ca-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// A directory with such certificates.
    tls_ca_cert_dir: String = text(""), "tls-ca-cert-dir", [VOLATILE | APPLIED_BY_RUNTIME];
    /// Whether clients must show a certificate. With `optional` they need none, but one that they show must be valid.
    tls_auth_clients: TlsAuthClients = TlsAuthClients::Yes, "tls-auth-clients", [APPLIED_BY_RUNTIME];
    /// Logs a client in as the user that this field of its certificate names.
    tls_auth_clients_user: TlsAuthClientsUser = TlsAuthClientsUser::Off, "tls-auth-clients-user";
    /// Whether a replica connects to its primary with TLS.
    tls_replication: bool = false, "tls-replication", [APPLIED_BY_RUNTIME];
    /// Whether the cluster bus, and other connections between nodes, use TLS.
    tls_cluster: bool = false, "tls-cluster", [APPLIED_BY_RUNTIME];
    /// Host names between spaces, one of which the certificate of another server must have: on outgoing connections, and on
    /// the cluster bus. `.example.com` stands for all names below it. Empty accepts every certificate of the authorities.
    tls_expected_peer_name: String = text(""), "tls-expected-peer-name" => Rule::NONE.with_check(checks::peer_names),
        [UNLISTED | APPLIED_BY_RUNTIME];
    /// The versions of TLS that are allowed, such as `"TLSv1.2 TLSv1.3"`; empty for both.
    tls_protocols: String = text(""), "tls-protocols", [APPLIED_BY_RUNTIME];
    /// The cipher suites for TLS 1.2, by OpenSSL's names; empty for all that are supported.
    tls_ciphers: String = text(""), "tls-ciphers", [APPLIED_BY_RUNTIME];
    /// The cipher suites for TLS 1.3; empty for all that are supported.
    tls_ciphersuites: String = text(""), "tls-ciphersuites", [APPLIED_BY_RUNTIME];
    /// The groups for key exchange, such as `X25519:prime256v1`; empty for all that are supported.
    tls_groups: String = text(""), "tls-groups", [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether the server's order of cipher suites decides, instead of the client's.
    tls_prefer_server_ciphers: bool = false, "tls-prefer-server-ciphers", [APPLIED_BY_RUNTIME];
    /// Whether clients can resume a TLS session, which makes reconnecting cheaper.
    tls_session_caching: bool = true, "tls-session-caching", [APPLIED_BY_RUNTIME];
    /// How many TLS sessions are kept for that.
    tls_session_cache_size: u32 = 20480, "tls-session-cache-size" => COUNT, [APPLIED_BY_RUNTIME];
    /// Seconds for which a TLS session can be resumed.
    tls_session_cache_timeout: u32 = 300, "tls-session-cache-timeout" => COUNT, [APPLIED_BY_RUNTIME];
    /// Seconds between checks whether certificates and keys have changed on disk. Changed ones are read again. 0 turns the
    /// checks off.
    tls_auto_reload_interval: u32 = 0, "tls-auto-reload-interval" => COUNT, [UNLISTED];
}
