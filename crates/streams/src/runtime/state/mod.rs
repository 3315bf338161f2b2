//! The rows of tasks: they are restored before a task runs, followed while another instance runs it, and deleted when nobody needs
//! them.

mod kept_rows;
mod key_index;
mod lineage;
mod listener;
mod moves;
mod restore;
mod standby;
mod upkeep;

pub use kept_rows::KeptRows;
pub use key_index::{KeyIndex, KeyOffsets};
pub(super) use listener::RestoreListener;
pub use listener::{Restore, RestoreStage};
pub(super) use moves::{Moves, Progress};
pub(super) use restore::{Globals, Open, Restorer, offsets};
pub(super) use standby::{follow, followed_tasks};
pub(super) use upkeep::Upkeep;
