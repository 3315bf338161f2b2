//! A request on its way from a listener to the function of its route.

mod body;
mod call;
mod fields;
mod json;
mod offsets;
mod route;
mod sites;
mod splitter;

pub(crate) use body::{BODY_BYTES_MAX, discard, media_type, read_json};
pub(crate) use call::{Answer, Call, Outcome};
pub(crate) use fields::Fields;
pub(crate) use offsets::offset_at;
pub(crate) use route::{Route, route};
pub(crate) use sites::{add_cors_headers, admit};
pub(crate) use splitter::Splitter;
