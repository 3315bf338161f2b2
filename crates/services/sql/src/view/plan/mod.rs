//! Turns the operators of a `SELECT` that ends into those of a view. It is pure.

mod clock;
mod graph;
mod inputs;
mod joins;
mod keys;
mod lower;
mod signature;
mod steps;

pub(crate) use lower::ViewPlan;
