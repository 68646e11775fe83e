//! Metrics, recordings, the web page and memcached's protocol: rows of the table of directives.

subject! {
    ["Metrics"]
    /// The port that serves `/metrics` for Prometheus; 0 for none.
    metrics_port: u16 = 0, "metrics-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The address of that port. It has no password and no TLS.
    metrics_bind: String = text("127.0.0.1"), "metrics-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    ["Recordings"]
    /// Whether the server records every change. In a file or on the command line, a path means `yes` with that
    /// `record-dir`.
    record: bool = false, "record", [UNLISTED | APPLIED_BY_RUNTIME];
    /// The directory of the recording, relative to `dir`. Each server needs its own.
    record_dir: String = text("recording"), "record-dir", [UNLISTED | PROTECTED | APPLIED_BY_RUNTIME];
    /// A new file begins when the current one holds this much besides its snapshot, or as much as its snapshot if that is
    /// more.
    record_file_size: u64 = 256 << 20, "record-file-size" => Rule::memory(64 << 10, LONG_MAX), [UNLISTED | APPLIED_BY_RUNTIME];
    /// The most files of the recording that are kept, at least 2; one more while a snapshot is written. With 0, any number.
    record_files: u32 = 0, "record-files" => Rule::range(0, 1 << 20), [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether a recording that begins with the process also has every input in its first file, so that the run can be
    /// played again exactly. History and undo do not need that.
    record_inputs: bool = true, "record-inputs", [UNLISTED | APPLIED_BY_RUNTIME];
    /// How far back the recording reaches, as in `90m`, `24h` or `7d`; older files are deleted. With 0, as far as its size
    /// allows.
    record_keep: Period = Period(0), "record-keep", [UNLISTED | APPLIED_BY_RUNTIME];
    /// The most bytes of the recording's files. With 0, 2 GB or four full files, whichever is more; or no bound if
    /// `record-files` is set.
    record_max_size: u64 = 0, "record-max-size" => Rule::memory(0, LONG_MAX), [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether values are recorded. With `no`, every word except commands and keys is replaced by its length and a hash.
    record_values: bool = true, "record-values", [UNLISTED | APPLIED_BY_RUNTIME];

    ["Web page"]
    /// The port of the web page; 0 for none.
    http_port: u16 = 0, "http-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The address of that port. `bind` does not apply to it.
    http_bind: String = text("127.0.0.1"), "http-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Host names under which browsers may open the page, separated by spaces or commas. IP addresses and `localhost`
    /// always work.
    http_hosts: String = text(""), "http-hosts" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    ["memcached"]
    /// The TCP port for memcached's clients, on the addresses of `bind`; 0 for none.
    memcached_port: u16 = 0, "memcached-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The TLS port for memcached's clients, with the `tls-…` directives of `tls-port`; 0 for none.
    memcached_tls_port: u16 = 0, "memcached-tls-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The UDP port for memcached's clients; 0 for none. Senders can be forged, so keep it off the internet.
    memcached_udp_port: u16 = 0, "memcached-udp-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Further listeners that do not follow `bind`. Each is `host:port` or `tls:host:port`; spaces or commas separate them.
    memcached_listen: String = text(""), "memcached-listen" => MAY_BE_EMPTY, [UNLISTED | IMMUTABLE];
    /// Which of memcached's protocols clients may speak. With `auto`, the first byte of a connection decides.
    memcached_protocol: MemcachedProtocol = MemcachedProtocol::Auto, "memcached-protocol", [UNLISTED];
    /// Whether memcached's clients may list the items.
    memcached_dump: bool = true, "memcached-dump", [UNLISTED];
    /// Whether memcached's clients have the command `shutdown`.
    memcached_shutdown: bool = false, "memcached-shutdown", [UNLISTED];
    /// The path of a Unix socket for memcached's clients, with the mode `unixsocketperm`; empty for none.
    memcached_unixsocket: String = text(""), "memcached-unixsocket", [UNLISTED | IMMUTABLE];
    /// The largest value that memcached's clients may store.
    memcached_max_item_size, "memcached-max-item-size" => Rule::memory(1024, 512 << 20), [UNLISTED];
}
