//! Connectors and steps that run in Java.

mod job;
mod requests;
mod side;
mod steps;

pub(super) use job::run;
pub(super) use requests::{Checked, arguments};
pub(super) use side::{JavaStep, Plugin};
pub(super) use steps::{Carried, Steps};
