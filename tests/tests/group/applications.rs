//! Real applications with their default settings, at the followers of a group whose members die and stop.
//!
//! The programs take orders on their input. For `work` they run a batch of jobs or events, and check the result. For `gather` they wait
//! until all their workers or servers take part. Their producers use the first of their two ports.

use super::is_whole;
use crate::group_forward::{group, hand_over, member, pipeline};
use reprise_tests::Value;
use reprise_tests::clients::{Program, node, python};
use std::process::Command;
use std::thread;

/// Does something while a program works without a pause, and then has it work once more.
fn under_load(program: &mut Program, event: impl FnOnce() + Send) {
    thread::scope(|scope| {
        program.obeys("work");
        let event = scope.spawn(event);
        while !event.is_finished() {
            program.obeys("work");
        }
    });
    program.obeys("work");
}

fn goes_through_failovers(interpreter: Option<Command>, file: &str, application: &str) {
    let (Some(mut interpreter), Some(mut servers)) = (interpreter, group(member)) else {
        return;
    };
    interpreter.env("APPLICATION", application);
    let ports = [1, 2].map(|at| servers[at].port());
    let mut program = Program::start(interpreter, file, &ports);
    program.obeys("gather");

    under_load(&mut program, || servers[0].kill());
    servers[0].restart();
    is_whole(&servers);
    // One of the application's members has taken over, and now passes its clients on again.
    under_load(&mut program, || hand_over(&servers[1], &servers[0]));
    under_load(&mut program, || assert!(servers[0].terminate().success()));
    servers[0].restart();
    is_whole(&servers);
    hand_over(&servers[1], &servers[0]);

    // Workers that wait at a member that stops must take no job with them. (Those that work would fail as on one server.)
    program.obeys("gather");
    assert!(servers[2].terminate().success());
    servers[2].restart();
    program.obeys("gather");
    program.obeys("work");
    program.succeeds();
}

#[test]
fn celery_does_each_job_once() {
    goes_through_failovers(python(&["celery", "redis"]), "failover.py", "celery");
}

#[test]
fn rq_does_each_job_once() {
    goes_through_failovers(python(&["redis", "rq"]), "failover.py", "rq");
}

#[test]
fn bullmq_does_each_job_once_and_sees_all_workers() {
    goes_through_failovers(node(&["bullmq", "ioredis"]), "failover.js", "bullmq");
}

#[test]
fn socket_io_delivers_each_event_once_and_sees_all_sockets() {
    let packages = [
        "@socket.io/redis-adapter",
        "redis",
        "socket.io",
        "socket.io-client",
    ];
    goes_through_failovers(node(&packages), "failover.js", "socket.io");
}

/// The library refuses to write if the last reply of its handshake that tells a role says "replica". Users may lack the right
/// to `INFO` or `CLIENT SETINFO`, so each reply must be right by itself.
#[test]
fn the_handshake_of_stackexchange_redis_finds_a_primary_at_each_member() {
    let Some(servers) = group(member) else {
        return;
    };
    for server in &servers {
        for greeting in ["HELLO 2", "HELLO 3"] {
            let lines = [
                greeting,
                "CLIENT SETNAME host(SE.Redis-v3)",
                "CLIENT ID",
                "CONFIG GET timeout",
                "CONFIG GET replica-read-only",
                "CONFIG GET databases",
                "SENTINEL MASTERS",
                "INFO replication",
                "INFO server",
                "SET probe replica-read-only PX 1 NX",
                "GET __Booksleeve_TieBreak",
                "ECHO tracer",
            ];
            let replies = pipeline(&mut server.conn(), &lines);
            assert!(!replies.iter().any(Value::is_error), "{replies:?}");
            let hello = replies[0].items();
            let field = |name| &hello[hello.iter().position(|it| it.text() == name).unwrap() + 1];
            assert_eq!(field("role").text(), "master");
            assert_eq!(field("mode").text(), "standalone");
            assert_eq!(*field("id"), replies[2]);
            // It would take the server for a sentinel if this were no list.
            assert_eq!(replies[6].items().len(), 1);
            let [replication, about] = [7, 8].map(|at| replies[at].text());
            assert!(replication.contains("\nrole:master\r"), "{replication}");
            assert!(about.contains("\nredis_mode:standalone\r"), "{about}");
            assert!(replies[10].is_null());
        }
    }
}
