//! Development tasks of the workspace: message definitions, their converter and their generator.
#![forbid(unsafe_code)]

pub mod convert;
pub mod definition;
pub mod generate;
pub mod image;
pub mod java;
mod names;
pub mod package;
pub mod soak;
