//! The protocols above a socket of `host`: TLS with its key stores, and HTTP/1.1 as server and client.
#![forbid(unsafe_code)]

pub mod http;
pub mod tls;
