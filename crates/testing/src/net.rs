//! The network of the broker. Each connection is led past the script of the test.

use crate::conversation::Conversation;
use crate::script::Script;
use bytes::{Buf, BytesMut};
use ottla_host::disk::{File, read_exact_at};
use ottla_host::net::{BoundPort, Listener, Stream};
use ottla_host::{BoxFuture, Clock, Host, Net, Tasks};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Room made for requests when the broker's buffer has none.
const READ_ROOM: usize = 16 * 1024;

/// A host like `host` whose connections follow `script`: those to `only_port`, or else all.
pub(crate) fn scripted(host: Host, script: Script, only_port: Option<u16>) -> Host {
    let net = Arc::new(ScriptedNet {
        net: host.net,
        script,
        only_port,
        time: Time { clock: host.clock.clone(), tasks: host.tasks.clone() },
    });
    Host { net, ..host }
}

struct ScriptedNet {
    net: Arc<dyn Net>,
    script: Script,
    only_port: Option<u16>,
    time: Time,
}

/// What a delay needs.
#[derive(Clone)]
struct Time {
    clock: Arc<dyn Clock>,
    tasks: Arc<dyn Tasks>,
}

impl Net for ScriptedNet {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        self.net.resolve(host, port)
    }

    fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn BoundPort>> {
        let port = self.net.bind(address)?;
        if self.only_port.is_some_and(|only| only != address.port()) {
            return Ok(port);
        }
        Ok(Box::new(ScriptedPort { port, script: self.script.clone(), time: self.time.clone() }))
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        self.net.connect(host, port)
    }
}

struct ScriptedPort {
    port: Box<dyn BoundPort>,
    script: Script,
    time: Time,
}

impl BoundPort for ScriptedPort {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.port.local_addr()
    }

    fn listen(self: Box<Self>, backlog: u32) -> io::Result<Box<dyn Listener>> {
        let ScriptedPort { port, script, time } = *self;
        Ok(Box::new(ScriptedListener { listener: port.listen(backlog)?, script, time }))
    }
}

struct ScriptedListener {
    listener: Box<dyn Listener>,
    script: Script,
    time: Time,
}

impl Listener for ScriptedListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Box<dyn Stream>>> {
        let stream = ready!(self.listener.poll_accept(cx))?;
        let conversation = Conversation::new(self.script.clone(), stream.local_addr()?);
        let (time, received) = (self.time.clone(), BytesMut::new());
        Poll::Ready(Ok(Box::new(ScriptedStream { stream, conversation, time, pause: None, received })))
    }
}

/// A connection between a client, at the other end of `stream`, and the broker that reads and writes this.
struct ScriptedStream {
    stream: Box<dyn Stream>,
    conversation: Conversation,
    time: Time,
    /// Ends when the conversation is to go on.
    pause: Option<BoxFuture<'static, ()>>,
    /// Memory for reads.
    received: BytesMut,
}

impl ScriptedStream {
    /// Sends what the client may have by now.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            while !self.conversation.to_client.is_empty() {
                let sent = ready!(self.stream.poll_write(cx, &[IoSlice::new(&self.conversation.to_client)]))?;
                self.conversation.to_client.advance(sent);
            }
            let Some(by) = self.conversation.pause else { return Poll::Ready(Ok(())) };
            let Time { clock, tasks } = &self.time;
            let pause = self.pause.get_or_insert_with(|| tasks.sleep_until(clock.monotonic() + by));
            if pause.as_mut().poll(cx).is_pending() {
                // The broker may write on: what it writes waits in the conversation.
                return Poll::Ready(Ok(()));
            }
            self.pause = None;
            self.conversation.resume();
        }
    }

    /// Takes bytes of the broker. They are sent at once if the socket has room, else with the next call of the broker.
    fn take_answers(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> io::Result<()> {
        self.conversation.answered(bytes);
        match self.poll_flush(cx) {
            Poll::Ready(flushed) => flushed,
            Poll::Pending => Ok(()),
        }
    }
}

impl Stream for ScriptedStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.stream.peer_addr()
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        loop {
            let flushed = self.poll_flush(cx)?;
            if self.conversation.has_ended {
                // The broker closes the socket once it has read the end.
                return flushed.map(|()| Ok(0));
            }
            let requests = &mut self.conversation.to_broker;
            if !requests.is_empty() {
                if buffer.len() == buffer.capacity() {
                    buffer.reserve(READ_ROOM);
                }
                let taken = requests.split_to(requests.len().min(buffer.capacity() - buffer.len()));
                buffer.extend_from_slice(&taken);
                return Poll::Ready(Ok(taken.len()));
            }
            self.received.clear();
            if ready!(self.stream.poll_read(cx, &mut self.received))? == 0 {
                return Poll::Ready(Ok(0));
            }
            self.conversation.asked(&self.received);
        }
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        ready!(self.poll_flush(cx))?;
        let bytes: Vec<u8> = parts.iter().flat_map(|part| part.iter().copied()).collect();
        self.take_answers(cx, &bytes)?;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_flush(cx))?;
        let mut bytes = vec![0; len];
        read_exact_at(file, &mut bytes, at)?;
        self.take_answers(cx, &bytes)?;
        Poll::Ready(Ok(len))
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_flush(cx))?;
        self.stream.poll_close(cx)
    }
}
