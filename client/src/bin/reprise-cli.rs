//! See [`reprise_client::cli`].

fn main() -> std::process::ExitCode {
    reprise_client::cli::run(std::env::args_os().skip(1).collect())
}
