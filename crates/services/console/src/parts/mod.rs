//! What pages are made of. Each part is a pure function that returns markup.

mod address;
pub(crate) mod amount;
pub(crate) mod copy;
pub(crate) mod export;
pub(crate) mod form;
pub(crate) mod number;
pub(crate) mod picture;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod topology;

pub(crate) use address::{PageAddress, name_of_segment, segment};
