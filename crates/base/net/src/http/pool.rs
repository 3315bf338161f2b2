//! The connections of an endpoint, which stay open between its requests.
//!
//! A connection has no task: the request that uses it drives it.

use super::{HttpError, HttpStream, Response, Route, handshake};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::client::conn::http1::{Connection, SendRequest};
use ottla_host::{Host, Monotonic, Net};
use parking_lot::Mutex;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

/// An older connection gets no further request. So new addresses and certificates take effect, and no firewall forgets it.
const AGE_MAX: Duration = Duration::from_secs(30);
/// The most connections that wait for a request.
const IDLE_MAX: usize = 100;

/// The connections that wait for a request. Lock order: a leaf.
#[derive(Default)]
pub(super) struct ConnectionPool(Mutex<Vec<OpenConnection>>);

pub(super) struct OpenConnection {
    sender: SendRequest<Full<Bytes>>,
    /// None once the server has closed the connection.
    driver: Option<Box<Connection<HttpStream, Full<Bytes>>>>,
    opened: Monotonic,
    /// Only the runtime that has opened a socket can poll it.
    net: Arc<dyn Net>,
}

impl ConnectionPool {
    /// Returns the connection that was used last, and closes those that are too old.
    pub(super) fn take(&self, host: &Host) -> Option<OpenConnection> {
        let mut idle = self.0.lock();
        idle.retain(|it| host.clock.monotonic().since(it.opened) < AGE_MAX && Arc::ptr_eq(&it.net, &host.net));
        idle.pop()
    }

    /// Keeps a connection whose last response was read to its end.
    pub(super) fn keep(&self, connection: OpenConnection) {
        let mut idle = self.0.lock();
        if connection.driver.is_some() && idle.len() < IDLE_MAX {
            idle.push(connection);
        }
    }

    /// Closes all connections, because they share the fate of one that has failed.
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

impl OpenConnection {
    pub(super) async fn open(host: &Host, route: &Route<'_>) -> Result<OpenConnection, HttpError> {
        let (sender, driver) = handshake(route.connect(host).await.map_err(HttpError::Connect)?).await?;
        let driver = Some(Box::new(driver));
        Ok(OpenConnection { sender, driver, opened: host.clock.monotonic(), net: host.net.clone() })
    }

    /// Sends a request, and reads at most `bytes_max` of its response's body.
    pub(super) async fn exchange(
        &mut self,
        request: hyper::Request<Full<Bytes>>,
        bytes_max: usize,
    ) -> Result<Response, HttpError> {
        let mut answer = pin!(async {
            self.sender.ready().await?;
            let (head, body) = self.sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, bytes_max).collect().await;
            let body = body.map_err(|error| match error.downcast::<hyper::Error>() {
                Ok(broken) => HttpError::Broken(*broken),
                Err(other) => {
                    debug_assert!(other.is::<LengthLimitError>(), "a body breaks off or is too long");
                    HttpError::TooLong
                }
            })?;
            Ok(Response::from_parts(head, body.to_bytes()))
        });
        if let Some(driver) = &mut self.driver {
            tokio::select! {
                biased;
                answered = &mut answer => return answered,
                ended = driver => ended?,
            }
        }
        self.driver = None;
        answer.await
    }
}
