//! Stands in for the demo in a program that is built without it.

use crate::failure::Failure;

pub(super) enum Demo {}

impl Demo {
    pub(super) fn start(_: String, _: Option<String>, _: Option<String>) -> Result<Demo, Failure> {
        Err(Failure::new("--demo cannot be used, because this program was built without the feature demo"))
    }

    pub(super) fn stop(self) {}
}
