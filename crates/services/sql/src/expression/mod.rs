//! Expressions whose names are resolved and whose types are checked. `binder` makes them, and `evaluate` computes them.

mod binder;
mod calls;
mod evaluate;
mod like;
mod scope;
mod tree;

pub(crate) use binder::Binder;
pub(crate) use scope::{ColumnScope, ScopeColumn};
pub(crate) use tree::{Expression, Operator};
