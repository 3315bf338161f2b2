//! The tools of share groups.

pub(crate) mod console;
pub(crate) mod groups;
mod member;
pub(crate) mod perf_test;
pub(crate) mod verifiable;
