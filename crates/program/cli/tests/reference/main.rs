//! The generated parts of `docs/reference` agree with the program. `cargo xtask docs` writes them again.

mod apis;
mod commands;
mod metrics;
mod page;
mod settings;
mod sql;
