//! Joins of a table with the rows of another one that its own rows name. Each row subscribes to the row it names, through a topic,
//! as that row may be in another task. Answers come back through a second topic.

mod copies;
mod hash;
mod messages;
mod requests;
mod responses;

pub(crate) use copies::{copy_sink, resolve_copied};
pub(crate) use messages::{Response, Subscription};
pub(crate) use requests::{meet_foreign, receive, register, update_foreign};
pub(crate) use responses::{resolve, response_sink};

use super::tables::Pairing;
use crate::operators::format::{copy, encoded, send_to};
use crate::operators::view::{Lookup, RowVersion};
use crate::operators::{made, next};
use crate::plan::Building;
use crate::stores::Store;
use std::rc::Rc;

fn own_store(building: &Building<'_>) -> Rc<Store> {
    let name = &building.node.stores[0];
    building.stores.get(name).cloned().expect("the plan gives the operators of a join their store")
}
