//! HTTP/1.1 over the sockets of `host`, for servers and for requests to endpoints that settings name.

mod endpoint;
mod handshakes;
mod message;
mod names;
mod nodes;
mod origin;
mod pool;
mod proxy;
mod route;
mod server;
mod stream;
mod streamed;
mod target;
mod throttle;

pub use endpoint::{EndpointError, HttpEndpoint, HttpError};
pub use hyper::http::Extensions;
pub use hyper::{HeaderMap, Method, StatusCode, header};
pub use message::{Head, Request, Response, basic, bearer, empty, header_value, request, response};
pub use names::{ALLOWED_HOSTS, host_of, serves_host};
pub use nodes::{Failover, Nodes, NodesError};
pub use origin::Origin;
pub use proxy::{Proxy, ProxyUrlError};
pub use route::{Route, handshake};
pub use server::{Handler, Peer, Server};
pub use stream::{HttpStream, disconnected};
pub use streamed::{Sink, Upload, events, streamed};
pub use target::{Query, escape, segments, unescape};

#[cfg(test)]
mod tests;
