//! Tests of streams groups.

mod assignor;
mod script;
mod text;
