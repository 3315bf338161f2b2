//! Reports the state of a server to systemd, for units with `Type=notify`.

use ottla_host::real::platform::named_socket;
use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The listeners accept clients.
pub(super) const READY: &str = "READY=1";
/// The server hands over its leaderships and ends.
pub(super) const STOPPING: &str = "STOPPING=1";

/// Sends a state to the socket that `NOTIFY_SOCKET` names. Does nothing outside of a unit.
pub(super) fn notify(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    if let Err(error) = send(&socket, state) {
        tracing::warn!(?socket, %error, "systemd has not received {state}: check NOTIFY_SOCKET and the unit's sandbox");
    }
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    let address = match socket.to_str().and_then(|socket| socket.strip_prefix('@')) {
        Some(name) => named_socket(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_reaches_a_path_and_an_abstract_name() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let by_name = named_socket(path.to_str().unwrap()).unwrap();
        let sockets = [(UnixDatagram::bind(&path), ""), (UnixDatagram::bind_addr(&by_name), "@")];
        for (socket, prefix) in sockets {
            send(format!("{prefix}{}", path.display()).as_ref(), READY).unwrap();
            let mut bytes = [0; 16];
            let length = socket.unwrap().recv(&mut bytes).unwrap();
            assert_eq!(&bytes[..length], b"READY=1");
        }
    }
}
