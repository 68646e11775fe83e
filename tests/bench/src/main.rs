//! See [`reprise_bench`].

fn main() -> std::process::ExitCode {
    reprise_bench::run()
}
