//! A recording on a disk that is too small for it.

use super::server::Server;
use crate::file;
use crate::player::Stop;
use crate::space::Space;
use std::fs;
use std::path::Path;

const DISK_BYTES: u64 = 4 << 20;

/// A file of this name in a server's directory makes that a disk of [`DISK_BYTES`]. Its length is what others have taken.
const OTHERS: &str = "others";

pub(crate) fn simulated_space(recording: &Path) -> Option<Space> {
    let others = fs::metadata(recording.with_file_name(OTHERS)).ok()?.len();
    let files = fs::read_dir(recording).ok()?.flatten();
    let own: u64 = files.filter_map(|it| Some(it.metadata().ok()?.len())).sum();
    Some(Space {
        total_bytes: DISK_BYTES,
        free_bytes: DISK_BYTES.saturating_sub(others + own),
    })
}

fn let_others_take(server: &mut Server, bytes: u64) {
    let file = fs::File::create(server.recording().with_file_name(OTHERS)).unwrap();
    file.set_len(bytes).unwrap();
    for _ in 0..3 {
        server.pass(10_000);
        server.settle();
    }
}

fn free_bytes(server: &Server) -> u64 {
    simulated_space(&server.recording()).unwrap().free_bytes
}

/// Writes twice the size of the disk to one key. Returns the least free space meanwhile.
fn overwrite(server: &mut Server) -> u64 {
    let mut rng = fastrand::Rng::with_seed(1);
    let mut least = u64::MAX;
    for _ in 0..2 * DISK_BYTES / (32 << 10) {
        let mut value = vec![0; 32 << 10];
        value.fill_with(|| rng.alphanumeric() as u8);
        server.run(0, &format!("SET k {}", String::from_utf8(value).unwrap()));
        server.pass(20);
        server.settle();
        least = least.min(free_bytes(server));
    }
    least
}

fn status(server: &mut Server) -> String {
    let info = server.run(0, "INFO recording");
    let mut fields = info.split(' ');
    (fields
        .find_map(|it| it.strip_prefix("record_status:"))
        .unwrap())
    .into()
}

#[test]
fn the_oldest_files_go_so_that_the_append_only_file_can_grow() {
    let mut server = Server::start(|config| (config.record, config.appendonly) = (true, true));
    let_others_take(&mut server, 0);
    let least = overwrite(&mut server);
    assert!(least >= DISK_BYTES / 4, "{least}");
    let numbers = file::numbers(&server.recording()).unwrap();
    assert!(numbers[0] > 1 && numbers.len() > 2, "{numbers:?}");
    assert!(!server.log.concat().contains("paused"), "{:?}", server.log);
    assert_eq!(status(&mut server), "recording");
}

#[test]
fn recording_pauses_while_others_fill_the_disk_and_resumes_by_itself() {
    let mut server = Server::start(|config| config.record = true);
    let_others_take(&mut server, 0);
    overwrite(&mut server);

    let_others_take(&mut server, DISK_BYTES / 2);
    assert!(free_bytes(&server) >= 256 << 10);
    assert_eq!(status(&mut server), "recording");

    let_others_take(&mut server, DISK_BYTES - (200 << 10));
    assert_eq!(server.run(0, "SET during 1"), "+OK");
    assert_eq!(status(&mut server), "paused");
    assert_eq!(free_bytes(&server), 200 << 10);
    let metrics = server.engine.metrics(server.now);
    for line in ["enabled 1", "running 0", "bytes 0", "reach_seconds 0"] {
        assert!(
            metrics.contains(&format!("\nredis_record_{line}\n")),
            "{line}"
        );
    }
    assert_eq!(server.log.concat().matches("paused").count(), 1);

    let_others_take(&mut server, 0);
    assert_eq!(status(&mut server), "recording");
    server.run(0, "SET after 1");
    let expected = server.engine.digest();
    let moment = super::play(&super::end(&mut server), Stop::End);
    assert_eq!(super::digest(&moment), expected);
}
