//! A console that a team shares: logins, sessions, rights, and the audit.
#![expect(clippy::unwrap_used, reason = "a helper that fails ends its test")]

mod access;
mod addresses;
mod browser;
mod identity;
mod provider;
mod proxy;
mod rights;
mod sessions;
mod world;
