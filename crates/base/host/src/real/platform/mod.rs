//! The calls that differ between operating systems.
//!
//! `linux` and `posix` have the same functions. macOS gets `posix`, and so does Linux with the feature `posix`, for tests.

#[cfg(all(target_os = "linux", not(feature = "posix")))]
mod linux;
#[cfg(any(not(target_os = "linux"), feature = "posix"))]
mod posix;

#[cfg(all(target_os = "linux", not(feature = "posix")))]
pub use linux::*;
#[cfg(any(not(target_os = "linux"), feature = "posix"))]
pub use posix::*;
