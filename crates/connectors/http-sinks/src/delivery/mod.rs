//! What the sinks share above HTTP: the pace of requests, their repetition, and the fate of bad records.

mod limit;
mod paced;
mod pending;
mod setback;
mod warnings;

pub(crate) use limit::Limit;
pub(crate) use paced::{Courier, Paced};
pub(crate) use pending::{Bad, Handling, Pending, Policy, effect};
pub(crate) use setback::{Setback, describe};
pub(crate) use warnings::Warnings;

/// Why the settings of the originals that end their retries have no effect.
pub(crate) const ENDLESS: &str = "requests that may succeed later are repeated without end";
