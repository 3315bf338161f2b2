//! Tasks on their own, with the test in the place of their worker.

mod connectors;
mod faults;
mod registry;
mod sinks;
mod sources;
mod validation;
mod world;
