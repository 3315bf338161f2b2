//! Binds the terms whose meaning in the dialect `postgresql` differs from the usual one.
//!
//! Each of them becomes ordinary expressions, so no operator knows the dialect. A term gets PostgreSQL's value and type, or is refused.

mod calls;
mod casts;
mod names;
mod operators;

pub(crate) use names::column_name;
