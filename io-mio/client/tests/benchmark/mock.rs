//! A server whose replies a test decides. It refuses CONFIG and INFO, as hosted services do.

use reprise_tests::resp;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Returns its port. `reply` gets the number of the request, counted over all connections, and gives the bytes to send.
pub(crate) fn serve(reply: impl Fn(usize) -> &'static str + Send + Sync + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let requests = AtomicUsize::new(0);
    let reply = Arc::new(move || reply(requests.fetch_add(1, Ordering::SeqCst)));
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let reply = Arc::clone(&reply);
            thread::spawn(move || converse(stream, &*reply));
        }
    });
    port
}

fn converse(mut stream: TcpStream, reply: &dyn Fn() -> &'static str) {
    stream.set_nodelay(true).unwrap();
    let (mut received, mut buffer) = (Vec::new(), [0; 4_096]);
    while let Ok(len @ 1..) = stream.read(&mut buffer) {
        received.extend_from_slice(&buffer[..len]);
        while let Ok((request, len)) = resp::parse(&received) {
            received.drain(..len);
            let bytes = match request.items()[0].bytes() {
                b"CONFIG" | b"INFO" => "-ERR unknown command\r\n",
                _ => reply(),
            };
            let _ = stream.write_all(bytes.as_bytes());
        }
    }
}
