//! This package has no code. Its manifest selects every feature that some crate of the workspace needs.
//!
//! Cargo chooses the features of a library from the packages on the command line. Every crate has this package as a
//! dev-dependency, so `cargo test -p X` chooses the same features for each X, and no library is compiled twice.
//! The program and the users of our libraries never see it. `xtask/tests/layers/features.rs` names a missing feature.
