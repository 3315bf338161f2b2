//! One request as a page sees it: its row in the routes, its context, and what it returns.

mod answer;
mod context;
mod refusal;
mod route;

pub(crate) use answer::{Answer, Notice, Outcome, Page, Problem};
pub(crate) use context::{PageContext, Resource, Rights};
pub(crate) use route::Route;
