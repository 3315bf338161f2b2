//! Encrypts a connection before anything is sent on it.

use super::OpenError;
use ottla_host::net::Stream;
use ottla_host::{BoxFuture, Host, Monotonic};
use ottla_net::tls::{ClientTls, Renewed};
use std::io;
use std::sync::Arc;
use std::task::Poll;

/// Shakes hands with the peer at `address`, which has to prove by its certificate that it is there.
pub(super) fn encrypt<'a>(
    host: &'a Host,
    tls: &'a Renewed<ClientTls>,
    stream: Box<dyn Stream>,
    (name, port): (&'a str, u16),
    deadline: Monotonic,
) -> BoxFuture<'a, Result<Box<dyn Stream>, OpenError>> {
    Box::pin(async move {
        let peer: Arc<str> = format!("{name}:{port}").into();
        let failed = |error| OpenError::Encrypt { peer: peer.clone(), error };
        let tls = tls.get(host).map_err(|error| failed(io::Error::new(io::ErrorKind::InvalidData, error)))?;
        let mut late = host.tasks.sleep_until(deadline);
        let mut shaking = Box::pin(tls.connect(stream, name));
        let shaken = std::future::poll_fn(|cx| match shaking.as_mut().poll(cx) {
            Poll::Ready(shaken) => Poll::Ready(Some(shaken)),
            Poll::Pending => late.as_mut().poll(cx).map(|()| None),
        });
        match shaken.await {
            Some(Ok(stream)) => Ok(Box::new(stream) as Box<dyn Stream>),
            Some(Err(error)) => Err(failed(error)),
            None => Err(OpenError::TimedOut { peer: peer.clone() }),
        }
    })
}
