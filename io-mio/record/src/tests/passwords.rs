//! No file has a password, and each still has the data.

use super::server::Server;
use super::{ask, digest, end, play};
use crate::file::{self, Blocks, Kind};
use crate::player::{EventId, Stop};
use reprise_engine::Input;
use reprise_engine::config::Config;

const PASSWORD: &str = "hunter2-correct-horse";

/// The content of all blocks that may have inputs or a configuration.
fn text_of_files(server: &Server) -> String {
    let mut bytes = Vec::new();
    for number in file::numbers(&server.recording()).unwrap() {
        let (header, mut blocks) = Blocks::open(&file::path(&server.recording(), number)).unwrap();
        bytes.extend(postcard::to_vec(&header).unwrap());
        let kinds = [Kind::Calls, Kind::Changes, Kind::Notes];
        while let Some((_, block)) = blocks.next(&kinds).unwrap() {
            bytes.extend(block);
        }
    }
    String::from_utf8_lossy(&bytes).into()
}

#[test]
fn configured_passwords_and_hashes_are_not_recorded() {
    let hash = "5e".repeat(32);
    let user = |rule: String| vec![vec![b"app".to_vec(), b"on".into(), rule.into()]];
    let settings: [&dyn Fn(&mut Config); 5] = [
        &|config| config.requirepass = PASSWORD.into(),
        &|config| config.masterauth = PASSWORD.into(),
        &|config| config.tls_key_file_pass = PASSWORD.into(),
        &|config| config.users = user(format!(">{PASSWORD}")),
        &|config| config.users = user(format!("#{hash}")),
    ];
    for set in settings {
        let mut server = Server::start(|config| {
            config.record = true;
            set(config);
        });
        server.run(
            0,
            &format!("AUHT {PASSWORD} ; AUTH {PASSWORD} ; SET k marker"),
        );
        let expected = server.engine.digest();
        assert_eq!(digest(&play(&end(&mut server), Stop::End)), expected);
        let text = text_of_files(&server);
        assert!(text.contains("marker") && !text.contains(PASSWORD) && !text.contains(&hash));
    }
}

#[test]
fn inputs_end_before_the_first_password_and_the_data_goes_on() {
    let ways: [&dyn Fn(&mut Server); 3] = [
        &|server| _ = server.run(0, &format!("CONFIG SET masterauth {PASSWORD}")),
        &|server| _ = server.run(0, &format!("ACL SETUSER app on >{PASSWORD}")),
        &|server| {
            let mut config = Box::new(server.engine.config().clone());
            config.masterauth = PASSWORD.into();
            let names = vec!["masterauth"];
            (server.engine).handle(server.now, Input::Reload { config, names });
        },
    ];
    for bring in ways {
        let mut server = Server::start(|config| config.record = true);
        server.run(0, "SET k before");
        bring(&mut server);
        server.run(0, &format!("AUHT {PASSWORD} ; SET k after"));
        let (recording, now_us) = (end(&mut server), server.now.unix_us);
        assert!(!text_of_files(&server).contains(PASSWORD));
        let mut early = play(&recording, Stop::After(EventId { file: 1, change: 1 }));
        assert_eq!(ask(&mut early, "GET k"), "$6 before");
        assert!(ask(&mut early, "CLIENT LIST").contains("addr=10.0.0.2:5000"));
        for stop in [Stop::End, Stop::Time(now_us)] {
            assert_eq!(ask(&mut play(&recording, stop), "GET k"), "$5 after");
        }
    }
}

#[test]
fn the_recorded_seed_does_not_tell_a_generated_password() {
    // Both have the same seed.
    let [recorded, predicted] = [true, false].map(|record| {
        let mut server = Server::start(|config| config.record = record);
        server.run(0, "ACL GENPASS")
    });
    assert!(recorded.starts_with("$64 ") && recorded != predicted);
}
