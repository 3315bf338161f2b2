//! Floor servers: the least that could be called a server, so that the cost of being a broker can be told apart.

pub(crate) mod fetch;
pub(crate) mod heartbeat;
pub(crate) mod produce;
pub(crate) mod replicated;

use std::net::{TcpListener, TcpStream};

use crate::failure::{Doing, Result};

/// Listens on `port`, or on a free one for 0, prints the address, and serves each connection on a thread of its own.
fn serve(port: u16, connection: impl Fn(TcpStream, usize) -> Result<()> + Send + Sync + 'static) -> Result<()> {
    let listener = TcpListener::bind(("127.0.0.1", port)).doing("listen")?;
    println!("{}", listener.local_addr().doing("ask for the port")?);
    let connection = std::sync::Arc::new(connection);
    for (number, stream) in listener.incoming().enumerate() {
        let stream = stream.doing("accept")?;
        stream.set_nodelay(true).doing("set TCP_NODELAY")?;
        let connection = std::sync::Arc::clone(&connection);
        std::thread::spawn(move || {
            if let Err(error) = connection(stream, number) {
                eprintln!("{error}");
            }
        });
    }
    Ok(())
}
