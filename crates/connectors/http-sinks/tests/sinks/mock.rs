//! An HTTP server whose responses a test scripts, byte for byte if it likes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

#[derive(Clone, Debug)]
pub(crate) struct Seen {
    /// Method and target.
    pub(crate) line: String,
    /// Lines `name: value` with names in lower case.
    pub(crate) headers: Vec<String>,
    pub(crate) body: Vec<u8>,
    /// The number of its connection.
    pub(crate) connection: usize,
}

#[derive(Clone)]
pub(crate) enum Answer {
    Bytes(String),
    /// The connection is closed without a response.
    Lost,
    /// The connection stays open until the client closes it.
    Silent,
    /// Status 200 with a body that has no end.
    Endless,
}

type Script = dyn FnMut(&Seen) -> Answer + Send;

#[derive(Clone)]
pub(crate) struct Mock {
    pub(crate) url: String,
    seen: Arc<Mutex<Vec<Seen>>>,
    script: Arc<Mutex<Script>>,
}

pub(crate) fn status(status: u16, body: &str) -> Answer {
    with_header(status, "Server: mock", body)
}

pub(crate) fn with_header(status: u16, header: &str, body: &str) -> Answer {
    Answer::Bytes(format!("HTTP/1.1 {status} X\r\n{header}\r\nContent-Length: {}\r\n\r\n{body}", body.len()))
}

/// Returns a socket whose port refuses connections until it listens.
pub(crate) fn closed_port() -> (tokio::net::TcpSocket, String) {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    (socket, url)
}

impl Seen {
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

impl Mock {
    pub(crate) fn start(script: impl FnMut(&Seen) -> Answer + Send + 'static) -> Mock {
        Mock::at(closed_port().0, script)
    }

    /// Gives these answers in their order, and then status 200.
    pub(crate) fn answering(answers: impl Into<Vec<Answer>>) -> Mock {
        let mut answers = answers.into().into_iter();
        Mock::start(move |_| answers.next().unwrap_or_else(|| status(200, "")))
    }

    pub(crate) fn at(socket: tokio::net::TcpSocket, script: impl FnMut(&Seen) -> Answer + Send + 'static) -> Mock {
        let listener: TcpListener = socket.listen(16).unwrap().into_std().unwrap();
        listener.set_nonblocking(false).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let mock = Mock { url, seen: Arc::default(), script: Arc::new(Mutex::new(script)) };
        let server = mock.clone();
        std::thread::spawn(move || {
            for (connection, stream) in listener.incoming().enumerate() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(&stream.unwrap(), connection));
            }
        });
        mock
    }

    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.seen().into_iter().map(|seen| seen.line).collect()
    }

    pub(crate) fn bodies(&self) -> Vec<String> {
        self.seen().iter().map(Seen::text).collect()
    }

    fn serve(&self, mut stream: &TcpStream, connection: usize) -> Option<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let seen = read(&mut reader, connection)?;
            self.seen.lock().unwrap().push(seen.clone());
            let answer = (self.script.lock().unwrap())(&seen);
            match answer {
                Answer::Bytes(bytes) => stream.write_all(bytes.as_bytes()).ok()?,
                Answer::Lost => return None,
                Answer::Silent => {}
                Answer::Endless => {
                    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").ok()?;
                    while stream.write_all(&[b'x'; 1 << 16]).is_ok() {}
                }
            }
        }
    }
}

fn read(reader: &mut BufReader<&TcpStream>, connection: usize) -> Option<Seen> {
    let mut lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let line = lines.next()?.strip_suffix(" HTTP/1.1")?.to_owned();
    let lower = |line: String| line.split_once(':').map(|(name, value)| format!("{}:{value}", name.to_lowercase()));
    let mut seen = Seen { line, headers: lines.filter_map(lower).collect(), body: Vec::new(), connection };
    seen.body = vec![0; seen.header("content-length").map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut seen.body).ok().map(|()| seen)
}
