//! What Java plug-ins need from their worker: its offsets, and a place in its offer to the group.

use crate::Done;
use crate::herd::Herd;
use crate::plugin::java::OffsetQuestion;
use serde_json::Value as Json;
use std::convert::Infallible;
use std::sync::Arc;

impl Herd {
    /// Offers the Java plug-ins to the group as soon as they are listed, and lists them if a stored connector may need them.
    pub(in crate::herd) async fn follow_java(self: &Arc<Self>) -> Infallible {
        let java = self.runner.java();
        let mut classes = java.changes();
        let mut configs = self.configs.changes();
        loop {
            let is_unknown = |config| self.runner.plugin(config).is_err();
            if classes.borrow().is_none() && self.configs.image().connectors.values().any(|it| is_unknown(&it.config)) {
                // The connector's own status shows why this fails.
                drop(java.list().await);
            }
            let is_listed = classes.borrow().is_some();
            tokio::select! {
                biased;
                _ = classes.changed() => self.rebalance.notify_one(),
                _ = configs.changed(), if !is_listed => self.host.sleep(crate::herd::RETRY_PAUSE).await,
            }
        }
    }

    /// Makes the worker's offsets those of Java's sources, so that an offsets file has one writer.
    pub(crate) fn serve_offsets(self: &Arc<Self>) {
        let herd = Arc::downgrade(self);
        self.runner.java().serve_offsets(Box::new(move |question| {
            let herd = herd.upgrade().ok_or_else(|| crate::Fault::stuck("the worker has stopped"));
            Box::pin(async move { herd?.answer(question).await })
        }));
    }

    async fn answer(&self, question: OffsetQuestion) -> Done<Json> {
        let store = &self.offsets;
        match question {
            OffsetQuestion::Read(keys) => {
                store.catch_up().await?;
                Ok(keys.iter().map(|(connector, partition)| store.image().get(connector, partition)).collect())
            }
            OffsetQuestion::Partitions(connector) => {
                store.catch_up().await?;
                Ok(store.image().all(&connector).into_iter().map(|(partition, _)| partition).collect())
            }
            OffsetQuestion::Write(offsets) => {
                let mut entries = Vec::new();
                for ((connector, partition), offset) in &offsets {
                    entries.extend(store.image().entries(connector, partition, offset.as_ref()));
                }
                store.write(&entries).await?;
                Ok(Json::Null)
            }
        }
    }
}
