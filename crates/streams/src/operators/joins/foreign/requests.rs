//! How rows subscribe to the rows they name, and what is answered.

use super::hash::hash;
use super::messages::{Instruction, Response, Subscription};
use super::{Lookup, RowVersion, copy, encoded, made, next, own_store};
use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Outputs, Values};
use crate::plan::Maker;
use crate::stores::{Row, Store};
use ottla_client::{Decode, Encode, Encoded, Place};
use std::sync::Arc;

/// Returns the key of the other table that a row names.
pub(crate) type Naming<K, V, F> = Arc<dyn Fn(&K, &V) -> Result<F, Failure> + Send + Sync>;

/// Returns None for a deleted row, and for a row whose foreign key is null.
pub(super) fn foreign_key<K, V, F: Data>(
    naming: &Naming<K, V, F>,
    key: &K,
    row: &Option<V>,
) -> Result<Option<F>, Failure> {
    let Some(row) = row else { return Ok(None) };
    Ok(Some(naming(key, row)?).filter(|named| !named.is_null()))
}

/// Makes the operator that subscribes changed rows to the rows they name. A left join wants an answer in any case.
pub(crate) fn register<K: Data, V: Data, F: Data>(naming: Naming<K, V, F>, left: bool) -> Maker {
    Maker::new::<()>(move |building, children| {
        let (naming, topic) = (naming.clone(), building.node.name.clone());
        let next: Outputs<Option<F>, Values<Subscription>> = next(children);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            if !change.latest {
                cx.drop_record();
                return Ok(());
            }
            let (old, new) = (foreign_key(&naming, key, change.old)?, foreign_key(&naming, key, change.new)?);
            let place = Place::key(&topic);
            let moved = encoded(&old, &place)? != encoded(&new, &place)?;
            let hash = encoded(change.new, &Place::value(&topic))?.map(|bytes| hash(&bytes));
            let key = encoded(key, &place)?.unwrap_or_default();
            let subscribe = |named: &Option<F>, instruction: Instruction| {
                let partition = Some(cx.partition);
                next.forward(cx, named, &Subscription { hash, instruction, key: key.clone(), partition }, at)
            };
            if left {
                if change.old.is_none() && change.new.is_none() {
                    return Ok(());
                }
                if old.is_some() && moved {
                    subscribe(&old, Instruction::Delete)?;
                }
                return subscribe(&new, Instruction::Answer);
            }
            // A row that names no other is no loss. Kafka Streams counts it all the same.
            if change.new.is_some() && new.is_none() && cx.stamps.is_none() {
                cx.drop_record();
            }
            match (old.is_some(), new.is_some()) {
                // The response that removes the row's result may be discarded as outdated, so each later change needs a response too.
                (false, false) if cx.stamps.is_some() && change.old.is_some() => subscribe(&new, Instruction::Answer),
                (false, false) => Ok(()),
                (true, false) => subscribe(&old, Instruction::DeleteAndAnswer),
                (true, true) if moved => {
                    subscribe(&old, Instruction::Delete)?;
                    subscribe(&new, Instruction::Answer)
                }
                // The result may still have a row whose deletion was discarded as outdated. Only a response removes that row.
                (_, true) if cx.stamps.is_some() => subscribe(&new, Instruction::Answer),
                (_, true) => subscribe(&new, Instruction::AnswerIfFound),
            }
        }))
    })
}

/// Returns the beginning of the keys of all subscriptions to a row.
fn prefix(store: &Store, named: &impl Encode) -> Result<Vec<u8>, Fault> {
    let mut bytes = vec![0; 4];
    let _: Encoded = named.encode(&Place::key(&store.topic), &mut bytes)?;
    let length = u32::try_from(bytes.len() - 4).expect("a record is smaller than 2 GiB");
    bytes[..4].copy_from_slice(&length.to_be_bytes());
    Ok(bytes)
}

/// Makes the operator that keeps subscriptions.
pub(crate) fn receive<F: Data>() -> Maker {
    Maker::new::<()>(|building, children| {
        let store = own_store(building);
        let next: Outputs<Option<F>, Values<Subscription>> = next(children);
        made::<Option<F>, Values<Subscription>>(Act(
            move |cx: &Cx, named: &Option<F>, subscription: &Subscription, at: At<'_>| {
                if named.is_none() && subscription.instruction != Instruction::Answer {
                    cx.drop_record();
                    return Ok(());
                }
                if let Some(named) = named {
                    let mut key = prefix(&store, named)?;
                    key.extend(&subscription.key);
                    let row = match subscription.instruction {
                        Instruction::Delete | Instruction::DeleteAndAnswer => None,
                        Instruction::Answer | Instruction::AnswerIfFound => {
                            let value = encoded(subscription, &Place::value(&store.topic))?.unwrap_or_default();
                            Some(Row { value, timestamp: at.timestamp })
                        }
                    };
                    store.put(cx, &key, row, at)?;
                }
                next.forward(cx, named, subscription, at)
            },
        ))
    })
}

/// Makes the operator that answers a subscription with the row it names.
pub(crate) fn meet_foreign<K: Data, F: Data, T: Data>(rows: Lookup<F, T>) -> Maker {
    Maker::new::<()>(move |building, children| {
        let (rows, topic) = (rows(building), building.node.name.clone());
        let next: Outputs<K, Values<Response<T>>> = next(children);
        made::<Option<F>, Values<Subscription>>(Act(
            move |cx: &Cx, named: &Option<F>, subscription: &Subscription, at: At<'_>| {
                let found = match named {
                    Some(named) => rows.get(cx, named, RowVersion::Certain)?,
                    None => None,
                };
                let timestamp = found.as_ref().map_or(at.timestamp, |(_, timestamp)| at.timestamp.max(*timestamp));
                let row = match subscription.instruction {
                    Instruction::Delete => return Ok(()),
                    Instruction::DeleteAndAnswer => None,
                    Instruction::AnswerIfFound if found.is_none() => return Ok(()),
                    Instruction::Answer | Instruction::AnswerIfFound => found.map(|(row, _)| row),
                };
                let key = K::decode(&Place::key(&topic), Some(&subscription.key))?;
                let response = Response { hash: subscription.hash, row, partition: subscription.partition };
                next.forward(cx, &key, &response, at.with_timestamp(timestamp))
            },
        ))
    })
}

/// Makes the operator that tells subscribers of a changed row.
pub(crate) fn update_foreign<K: Data, F: Data, T: Data>() -> Maker {
    Maker::new::<()>(|building, children| {
        let store = own_store(building);
        let next: Outputs<K, Values<Response<T>>> = next(children);
        made::<F, Changes<T>>(Act(move |cx: &Cx, named: &F, change: Change<'_, T>, at: At<'_>| {
            if named.is_null() || !change.latest {
                cx.drop_record();
                return Ok(());
            }
            let prefix = prefix(&store, named)?;
            for (key, row) in store.beginning_with(&prefix) {
                let subscription = Subscription::decode(&Place::value(&store.topic), Some(&row.value))?;
                let key = K::decode(&Place::key(&store.topic), Some(&key[prefix.len()..]))?;
                let row = change.new.as_ref().map(copy).transpose()?.flatten();
                let response = Response { hash: subscription.hash, row, partition: subscription.partition };
                next.forward(cx, &key, &response, at)?;
            }
            Ok(())
        }))
    })
}
