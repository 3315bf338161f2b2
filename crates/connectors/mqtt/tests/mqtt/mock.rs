//! The server's end of connections, which a test drives packet by packet.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

pub(crate) struct Mock(pub(crate) TcpListener);

pub(crate) struct Peer {
    stream: TcpStream,
    /// The body of the CONNECT.
    pub(crate) connect: Vec<u8>,
}

pub(crate) fn has(bytes: &[u8], part: impl AsRef<[u8]>) -> bool {
    bytes.windows(part.as_ref().len()).any(|window| window == part.as_ref())
}

impl Mock {
    pub(crate) async fn start() -> Mock {
        Mock(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    pub(crate) fn uri(&self) -> String {
        format!("tcp://{}", self.0.local_addr().unwrap())
    }

    /// Returns the next connection behind its CONNECT.
    pub(crate) async fn accept(&self) -> Peer {
        let mut peer = Peer { stream: self.0.accept().await.unwrap().0, connect: Vec::new() };
        peer.stream.set_nodelay(true).unwrap();
        peer.connect = peer.expect(0x10).await;
        peer
    }

    /// Accepts the login, and responds to the subscription of one filter with `code`.
    pub(crate) async fn session(&self, has_session: bool, code: u8) -> Peer {
        let mut peer = self.accept().await;
        peer.send_with_properties(0x20, &[has_session.into(), 0], &[]).await;
        peer.expect(0x82).await;
        peer.send_with_properties(0x90, &[0, 1], &[code]).await;
        peer
    }
}

impl Peer {
    pub(crate) fn level(&self) -> u8 {
        self.connect[6]
    }

    /// Returns the body of the next packet, which must begin with `first`.
    pub(crate) async fn expect(&mut self, first: u8) -> Vec<u8> {
        let mut head = [0; 2];
        self.stream.read_exact(&mut head).await.unwrap();
        assert!(head[0] == first && head[1] < 128, "{head:x?} in place of {first:x}");
        let mut body = vec![0; head[1].into()];
        self.stream.read_exact(&mut body).await.unwrap();
        body
    }

    pub(crate) async fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).await.unwrap();
    }

    /// Sends a packet that has empty properties between its two parts in version 5.
    pub(crate) async fn send_with_properties(&mut self, first: u8, before: &[u8], behind: &[u8]) {
        let body = [before, if self.level() == 5 { &[0] } else { &[] }, behind].concat();
        let mut packet = vec![first];
        let mut length = body.len();
        while length >= 128 {
            packet.push((length % 128) as u8 | 128);
            length /= 128;
        }
        packet.push(length as u8);
        self.send(&[packet, body].concat()).await;
    }

    /// Sends a message on the topic `a/b`. The flags are those of the first byte.
    pub(crate) async fn publish(&mut self, flags: u8, id: u8, payload: &[u8]) {
        let id: &[u8] = if flags & 6 == 0 { &[] } else { &[0, id] };
        self.send_with_properties(0x30 | flags, &[b"\0\x03a/b", id].concat(), payload).await;
    }

    /// Returns when the client has read all that was sent, and has sent nothing else than the response to a PUBREL.
    pub(crate) async fn expect_nothing(&mut self) {
        self.send(&[0x62, 2, 9, 9]).await;
        assert_eq!(self.expect(0x70).await, [9, 9]);
    }
}
