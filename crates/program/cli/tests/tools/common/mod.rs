//! The options that all tools share.

mod json;
mod profiles;
