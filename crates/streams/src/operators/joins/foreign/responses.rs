//! What the answers to subscriptions become.

use super::hash::hash;
use super::messages::Response;
use super::{Lookup, Pairing, RowVersion, encoded, made, next, send_to};
use crate::chain::{Act, At, Child, Cx, Data, Fault, Outputs, To, Values};
use crate::operators::sink::topic_of;
use crate::operators::view::View;
use crate::plan::{Building, Maker};
use crate::stores::as_row;
use ottla_client::Place;
use std::rc::Rc;
use std::sync::Arc;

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

/// Makes the operator that joins the rows of the joining table with the responses.
pub(crate) fn resolve<K: Data, V: Data, T: Data, R: Data>(rows: Lookup<K, V>, pair: Pairing<K, V, T, R>) -> Maker {
    Maker::new::<()>(move |building, children| {
        let resolver = Resolver::new(building, children, rows(building), pair.clone());
        made::<K, Values<Response<T>>>(Act(move |cx: &Cx, key: &K, response: &Response<T>, at: At<'_>| {
            resolver.resolve(cx, key, response, at)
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

    pub(super) fn resolve(&self, cx: &Cx, key: &K, response: &Response<T>, at: At<'_>) -> Result<(), Fault> {
        let row = self.rows.get(cx, key, RowVersion::Certain)?.map(|(row, _)| row);
        if encoded(&row, &Place::value(&self.topic))?.map(|bytes| hash(&bytes)) != response.hash {
            // A newer response follows, so no row is lost. Kafka Streams counts the outdated one all the same.
            if cx.stamps.is_none() {
                cx.drop_record();
            }
            return Ok(());
        }
        let result = (self.pair)(key, row.as_ref(), response.row.as_ref())?.and_then(as_row);
        self.next.forward(cx, key, &result, at)
    }
}
