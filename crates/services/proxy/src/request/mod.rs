//! A request on its way from a listener to the function of its route.

mod body;
mod call;
mod fields;
mod instant;
mod offsets;
mod route;
mod splitter;
mod subjects;

pub(crate) use body::{BODY_BYTES_MAX, Parsed, discard, media_type};
pub(crate) use call::{Answer, Call, Outcome};
pub(crate) use fields::Fields;
pub(crate) use instant::IsoInstant;
pub(crate) use offsets::offset_at;
pub(crate) use route::{Route, route};
pub(crate) use splitter::Splitter;
pub(crate) use subjects::Subjects;
