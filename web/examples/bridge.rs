//! Serves the page for a server that runs elsewhere on this machine: `bridge HTTP_PORT SERVER_PORT`.
//!
//! For work on the page, which can so be tried without building the server.

use std::net::{Ipv4Addr, TcpListener, TcpStream};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let ports: Vec<u16> = std::env::args()
        .skip(1)
        .map(|word| word.parse())
        .collect::<Result<_, _>>()?;
    let [http_port, server_port] = ports[..] else {
        return Err("usage: bridge HTTP_PORT SERVER_PORT".into());
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, http_port))?;
    let _server = reprise_web::serve(listener, reprise_web::Settings::default(), move |_, _| {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
        stream.set_nodelay(true)?;
        Ok(stream.into())
    })?;
    loop {
        std::thread::park();
    }
}
