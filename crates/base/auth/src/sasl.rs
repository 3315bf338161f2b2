//! SASL as pure exchanges of tokens.

mod bearer;
pub mod client;
pub mod msk;
mod plain;
mod scram;
pub mod server;
#[cfg(test)]
mod tests;
