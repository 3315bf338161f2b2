//! What the answers to subscriptions become.

use super::hash::hash;
use super::messages::{Instruction, Response, Subscription};
use super::requests::{Naming, foreign_key};
use super::{Lookup, Pairing, RowVersion, encoded, made, next, send_to};
use crate::chain::{Act, At, Child, Cx, Data, Failure, Fault, Outputs, To, Values};
use crate::operators::sink::topic_of;
use crate::operators::view::View;
use crate::plan::{Building, Maker, StepId};
use crate::stores::as_row;
use ottla_client::Place;
use std::rc::Rc;
use std::sync::Arc;

/// Two encodings of a hash map with two entries are equal half of the time.
const ENCODINGS_COMPARED: usize = 20;
const UNSTABLE: &str = "the joining row has other bytes each time it is encoded, so the join cannot match its response; \
    use BTreeMap and BTreeSet instead of HashMap and HashSet, and store a table that a closure computes from a clock or by chance";

/// Joins a row with its response, unless the row has changed since it subscribed.
pub(super) struct Resolver<K, V, T, R: 'static> {
    rows: Rc<dyn View<K, V>>,
    pair: Pairing<K, V, T, R>,
    topic: Arc<str>,
    next: Outputs<K, Values<Option<R>>>,
}

/// Makes the sink of answers. Each goes back to the partition that the subscription came from.
pub(crate) fn response_sink<K: Data, T: Data>() -> Maker {
    Maker::new::<()>(|building, _| {
        let topic = topic_of(building);
        made::<K, Values<Response<T>>>(Act(move |cx: &Cx, key: &K, response: &Response<T>, at: At<'_>| {
            let value = encoded(response, &Place::value(&topic))?;
            send_to(cx, &topic, key, value.as_deref(), (response.partition.map(To::Partition), at))
        }))
    })
}

/// Makes the operator that joins the rows of the joining table with the responses. `naming` is None for a left join.
pub(crate) fn resolve<K: Data, V: Data, F: Data, T: Data, R: Data>(
    step: StepId,
    rows: Lookup<K, V>,
    naming: Option<Naming<K, V, F>>,
    pair: Pairing<K, V, T, R>,
) -> Maker {
    Maker::new::<()>(move |building, children| {
        let resolver = Resolver::new(building, children, rows(building), pair.clone());
        let topic = building.plan.settled[step].subscriptions.as_ref().expect("the join has a topic of subscriptions");
        let (topic, naming) = (topic.full_name(building.application), naming.clone());
        made::<K, Values<Response<T>>>(Act(move |cx: &Cx, key: &K, response: &Response<T>, at: At<'_>| {
            let is_current = resolver.resolve(cx, key, response, at)?;
            match &naming {
                // In Kafka Streams' protocol, the newer row of an inner join may get no response, so its former result would stay.
                Some(naming) if !is_current && response.row.is_none() && cx.stamps.is_none() => {
                    resolver.ask_again(cx, key, (naming, &topic), at)
                }
                Some(_) | None => Ok(()),
            }
        }))
    })
}

impl<K: Data, V: Data, T: Data, R: Data> Resolver<K, V, T, R> {
    pub(super) fn new(
        building: &Building<'_>,
        children: &[Child],
        rows: Rc<dyn View<K, V>>,
        pair: Pairing<K, V, T, R>,
    ) -> Self {
        Resolver { rows, pair, topic: building.node.name.clone(), next: next(children) }
    }

    /// Returns whether the response belongs to the current row. Any other response is discarded.
    pub(super) fn resolve(&self, cx: &Cx, key: &K, response: &Response<T>, at: At<'_>) -> Result<bool, Fault> {
        let (row, hash) = self.current(cx, key)?;
        if hash != response.hash {
            for _ in 0..ENCODINGS_COMPARED {
                if self.current(cx, key)?.1 != hash {
                    return Err(Failure::new(UNSTABLE).into());
                }
            }
            // No row is lost by an outdated response. Kafka Streams counts it all the same.
            if cx.stamps.is_none() {
                cx.drop_record();
            }
            return Ok(false);
        }
        let result = (self.pair)(key, row.as_ref(), response.row.as_ref())?.and_then(as_row);
        self.next.forward(cx, key, &result, at).map(|()| true)
    }

    fn current(&self, cx: &Cx, key: &K) -> Result<(Option<V>, Option<[u8; 16]>), Fault> {
        let row = self.rows.get(cx, key, RowVersion::Certain)?.map(|(row, _)| row);
        let hash = encoded(&row, &Place::value(&self.topic))?.map(|bytes| hash(&bytes));
        Ok((row, hash))
    }

    /// Demands a response for the current row, or removes the result if that row names no other.
    fn ask_again<F: Data>(
        &self,
        cx: &Cx,
        key: &K,
        (naming, topic): (&Naming<K, V, F>, &str),
        at: At<'_>,
    ) -> Result<(), Fault> {
        let (row, hash) = self.current(cx, key)?;
        let named = foreign_key(naming, key, &row)?;
        if named.is_none() {
            return self.next.forward(cx, key, &None, at);
        }
        let key = encoded(key, &Place::key(&self.topic))?.unwrap_or_default();
        let subscription = Subscription { hash, instruction: Instruction::Answer, key, partition: Some(cx.partition) };
        send_to(cx, topic, &named, encoded(&subscription, &Place::value(topic))?.as_deref(), (None, at))
    }
}
