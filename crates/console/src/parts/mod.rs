//! What pages are made of. Each part is a pure function that returns markup.

pub(crate) mod form;
pub(crate) mod number;
pub(crate) mod picture;
mod place;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod topology;

pub(crate) use place::{Place, name_of_segment, segment};
