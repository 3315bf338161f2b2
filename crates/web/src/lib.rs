//! What the HTTP servers share: listeners, route tables, origins, passwords and logins.
#![forbid(unsafe_code)]

pub mod login;
