//! Records as tools read and write them, with the client library.

mod consumer;
pub(crate) mod inherited;
pub(crate) mod member;
mod options;
mod producer;
mod record;
pub(crate) mod registry;
mod settings;
mod stop;

pub(crate) use consumer::{Change, Consumer, Subscription, wait_for_topic};
pub(crate) use options::Options;
pub(crate) use producer::{Listener, Producer, Written};
pub(crate) use record::Record;
pub(crate) use settings::{CONNECT_PREFIX, Settings};
pub(crate) use stop::Stop;
