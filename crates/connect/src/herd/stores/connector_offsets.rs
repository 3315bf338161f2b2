//! The offsets of one source connector: in the workers' store, and in a topic of its own if it has one (KIP-618).

use super::{InternalTopic, Store};
use crate::Properties;
use crate::herd::{Herd, Outcome};
use crate::store::Entry;
use crate::store::offsets::SourceOffsets;
use serde_json::Value as Json;
use std::sync::Arc;
use tokio::sync::OnceCell;

const OWN_TOPIC: &str = "offsets.storage.topic";

pub(crate) struct ConnectorOffsets {
    herd: Arc<Herd>,
    name: String,
    config: Arc<Properties>,
    /// Opened by [`ConnectorOffsets::catch_up`]. Its offsets hide those of the workers' store.
    own: OnceCell<Store<SourceOffsets>>,
}

impl ConnectorOffsets {
    pub(crate) fn new(herd: &Arc<Herd>, name: &str, config: Arc<Properties>) -> ConnectorOffsets {
        ConnectorOffsets { herd: herd.clone(), name: name.to_owned(), config, own: OnceCell::new() }
    }

    /// Must come before every other call.
    pub(crate) async fn catch_up(&self) -> Outcome {
        if let Some(topic) = self.own_topic()? {
            let open = || async {
                let client = self.herd.runner.producer_client(&self.config).await?;
                Store::in_topic(&self.herd.host, &client, topic).await
            };
            self.own.get_or_try_init(|| Box::pin(open())).await?.catch_up().await?;
        }
        self.herd.offsets.catch_up().await
    }

    /// A transaction cannot span clusters, so a connector that writes to another cluster keeps its offsets there.
    fn own_topic(&self) -> Outcome<Option<InternalTopic>> {
        let options = &self.herd.options;
        let Some(group) = options.group() else { return Ok(None) };
        let [_, shared, _] = InternalTopic::all(options, group);
        let config = self.herd.runner.resolve(&self.config)?.values;
        let named = config.get(OWN_TOPIC).map(|name| name.trim()).filter(|name| !name.is_empty());
        let servers =
            config.get("producer.override.bootstrap.servers").or(options.values.get("producer.bootstrap.servers"));
        let is_elsewhere = servers.is_some() && servers != options.values.get("bootstrap.servers");
        let mut topic = shared;
        Ok(match named {
            Some(name) if is_elsewhere || name != topic.name => {
                (topic.name, topic.setting) = (name.to_owned(), OWN_TOPIC.to_owned());
                Some(topic)
            }
            Some(_) | None => (is_elsewhere && self.herd.uses_transactions()).then_some(topic),
        })
    }

    fn primary(&self) -> &Store<SourceOffsets> {
        self.own.get().unwrap_or(&self.herd.offsets)
    }

    pub(crate) fn topic(&self) -> &str {
        self.primary().topic()
    }

    pub(crate) fn get(&self, partition: &Json) -> Option<Json> {
        self.own
            .get()
            .into_iter()
            .chain([&self.herd.offsets])
            .find_map(|store| store.image().get(&self.name, partition))
    }

    pub(crate) fn all(&self) -> Vec<(Json, Json)> {
        let mut offsets = self.herd.offsets.image().all(&self.name);
        if let Some(own) = self.own.get().map(Store::image) {
            offsets.retain(|(partition, _)| own.get(&self.name, partition).is_none());
            offsets.extend(own.all(&self.name));
        }
        offsets
    }

    pub(crate) fn entries(&self, partition: &Json, offset: Option<&Json>) -> Vec<Entry> {
        self.primary().image().entries(&self.name, partition, offset)
    }

    /// Sets or deletes offsets. A deletion reaches the workers' store first, or an older offset would appear from there.
    pub(crate) async fn write(&self, offsets: &[(Json, Option<Json>)]) -> Outcome {
        let (mut hidden, mut entries) = (Vec::new(), Vec::new());
        for (partition, offset) in offsets {
            if offset.is_none() && self.own.initialized() {
                hidden.extend(self.herd.offsets.image().entries(&self.name, partition, None));
            }
            entries.extend(self.entries(partition, offset.as_ref()));
        }
        if !hidden.is_empty() {
            self.herd.offsets.write(&hidden).await?;
        }
        self.primary().write(&entries).await
    }
}
