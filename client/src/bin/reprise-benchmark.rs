//! See [`reprise_client::benchmark`].

fn main() -> std::process::ExitCode {
    reprise_client::benchmark::run(std::env::args_os().skip(1).collect())
}
