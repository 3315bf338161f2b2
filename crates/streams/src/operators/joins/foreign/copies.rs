//! A copy of the joining table beside the responses, with which the join has no cycle of sub-topologies.
//!
//! ```text
//! table ─► subscriptions ─► foreign table ─► responses ─► copy, resolver ─► result
//!   └──────────────────── changes ─────────────▲
//! ```
//!
//! A change enters the topic of the responses before its subscription is sent, so the copy has a row before the response arrives.
//! With stamps, the resolver can wait for both writers. Each response then meets the row of its own time, and keeps its stamp.

use super::messages::Response;
use super::responses::Resolver;
use super::{Pairing, encoded, made, own_store, send_to};
use crate::chain::{Act, At, Change, Changes, Cx, Data, To, Values};
use crate::operators::sink::topic_of;
use crate::plan::Maker;
use crate::stores::{Row, Table};
use ottla_client::{Decode, Place};
use std::rc::Rc;

/// The first bytes of the messages with changes. No response begins with them.
const ROW: u8 = 0x40;
const DELETION: u8 = 0x41;

/// Makes the sink that sends the changes of the joining table to the partition of their responses.
pub(crate) fn copy_sink<K: Data, V: Data>() -> Maker {
    Maker::new::<()>(|building, _| {
        let topic = topic_of(building);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            if !change.latest {
                return Ok(());
            }
            let row = encoded(change.new, &Place::value(&topic))?;
            let message = row.map_or_else(|| vec![DELETION], |row| [&[ROW], &row[..]].concat());
            send_to(cx, &topic, key, Some(&message), (Some(To::Partition(cx.partition)), at))
        }))
    })
}

/// Makes the operator that keeps the copy, and joins its rows with the responses.
pub(crate) fn resolve_copied<K: Data, V: Data, T: Data, R: Data>(pair: Pairing<K, V, T, R>) -> Maker {
    Maker::new::<()>(move |building, children| {
        let copy = Table::<K, V>::new(own_store(building));
        let resolver = Resolver::new(building, children, Rc::new(copy.clone()), pair.clone());
        made::<K, Values<Vec<u8>>>(Act(move |cx: &Cx, key: &K, message: &Vec<u8>, at: At<'_>| {
            let row = match message.split_first() {
                Some((&ROW, row)) => Some(Row { value: row.to_vec(), timestamp: at.timestamp }),
                Some((&DELETION, _)) => None,
                _ => {
                    let response = Response::decode(&Place::value(&copy.store.topic), Some(message))?;
                    return resolver.resolve(cx, key, &response, at).map(drop);
                }
            };
            copy.store.put(cx, &copy.key(key)?, row, at).map(drop)
        }))
    })
}
