//! Generates load with redis-benchmark.

use crate::Result;
use crate::machine::Setup;
use std::io::Read;
use std::process::{Child, Command, Stdio};

/// redis-benchmark replaces this by a random number of twelve digits in each request.
pub const RANDOM: &str = "__rand_int__";

/// Clients that repeat one command.
#[derive(Clone, Debug)]
pub struct Load<'a> {
    pub port: u16,
    pub tls: bool,
    /// Connections.
    pub clients: u32,
    /// Threads of redis-benchmark.
    pub threads: u32,
    /// Requests that a connection sends before it waits for the replies.
    pub pipeline: u32,
    /// [`RANDOM`] is less than this.
    pub range: u64,
    pub words: &'a [&'a str],
}

impl Load<'_> {
    /// Sends so many requests. Returns the requests per second.
    pub fn run(&self, setup: &Setup, requests: u64) -> Result<f64> {
        let mut child = self.spawn(setup, requests)?;
        let mut text = String::new();
        if let Some(output) = &mut child.stdout {
            output.read_to_string(&mut text)?;
        }
        child.wait()?;
        rate(&text).ok_or_else(|| format!("redis-benchmark: {}", text.trim()).into())
    }

    /// Sends requests until the returned value is dropped.
    pub fn begin(&self, setup: &Setup) -> Result<Running> {
        let child = self.spawn(setup, u64::from(u32::MAX >> 1))?;
        Ok(Running(child))
    }

    fn spawn(&self, setup: &Setup, requests: u64) -> Result<Child> {
        let mut command: Command = setup.command(&setup.client_cores, "redis-benchmark");
        let options = [
            ("-h", "127.0.0.1".to_owned()),
            ("-p", self.port.to_string()),
            ("-c", self.clients.to_string()),
            ("-n", requests.to_string()),
            ("-P", self.pipeline.to_string()),
            ("-r", self.range.to_string()),
        ];
        for (name, value) in &options {
            command.args([name, value.as_str()]);
        }
        if self.threads > 1 {
            command.args(["--threads", &self.threads.to_string()]);
        }
        if self.tls {
            command.args(["--tls", "--insecure"]);
        }
        let child = command
            .arg("--csv")
            .args(self.words)
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()?;
        setup.promote(child.id());
        Ok(child)
    }
}

/// A running redis-benchmark, which is killed when this is dropped.
pub struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The first number in the last line. It follows the command, which may contain any characters.
fn rate(csv: &str) -> Option<f64> {
    const FIGURES: usize = 7;
    let line = csv
        .lines()
        .rfind(|line| line.matches("\",\"").count() >= FIGURES)?;
    line.trim().rsplit("\",\"").nth(FIGURES - 1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_parsed_after_the_command() {
        let csv = "\"test\",\"rps\",\"avg_latency_ms\",\"min\",\"p50\",\"p95\",\"p99\",\"max\"\n\
                   \"SET a \"\",\"\" b\",\"5000.25\",\"0.1\",\"0.1\",\"0.2\",\"0.3\",\"0.4\",\"0.5\"\n";
        assert_eq!(rate(csv), Some(5000.25));
        assert_eq!(rate("Could not connect"), None);
    }
}
