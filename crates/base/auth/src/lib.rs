//! Who the other end is: the exchanges of SASL and Kerberos, JAAS files, and the tokens of identity providers.
//! The audit records what it has done.
//!
//! The credentials that settings, requests and metadata records carry are types of `ottla_wire::sasl`.
#![forbid(unsafe_code)]

pub mod audit;
pub mod aws;
pub mod identity;
pub mod jaas;
pub mod kerberos;
pub mod kerberos_files;
pub mod oauth;
pub mod sasl;
