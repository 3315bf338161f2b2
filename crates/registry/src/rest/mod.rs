//! The REST interface as pure functions: a request and the store go in, a response and the records to write come out.

mod call;
mod error;
mod evolution;
mod options;
mod resources;
mod routes;
#[cfg(test)]
mod tests;
mod view;

pub(crate) use call::Outcome;
pub(crate) use error::RestError;
pub(crate) use options::{Options, Site};
pub(crate) use routes::{ROUTES, Routed, Work, intent};
