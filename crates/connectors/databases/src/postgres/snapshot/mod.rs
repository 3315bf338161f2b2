//! Reads tables: in chunks beside the stream, or all from one view.

mod rows;
mod session;
mod tables;
mod view;

pub(super) use session::PostgresSession;
pub(super) use view::PostgresView;
