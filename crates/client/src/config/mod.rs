//! Settings by Kafka's names: tables of all clients, and the files, URLs and calls that give them values.

pub mod admin;
mod aliases;
pub mod client;
pub mod consumer;
mod pem_files;
pub mod producer;
mod settings;
mod source;
mod url;

pub(crate) use pem_files::with_pem_files;
pub use settings::{Given, SettingError, Settings};
pub use source::{Source, SourceError};
pub use url::UrlError;

#[cfg(test)]
mod tests;
