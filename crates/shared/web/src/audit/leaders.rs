//! Reaches the leaders of the audit topic with the server's own login.

use ottla_auth::audit::TOPIC;
use ottla_client::audit::{Leader, Leaders};
use ottla_client::{Client, Route, Topic};
use ottla_host::{BoxFuture, Host};
use std::collections::BTreeMap;
use tokio::sync::OnceCell;

const REMEDY: &str = "The brokers need ottla.audit.enable=true, and this login an ACL for Write that names the topic";

pub(super) struct AsClient {
    pub(super) host: Host,
    pub(super) settings: BTreeMap<String, String>,
    pub(super) client: OnceCell<Client>,
}

impl Leaders for AsClient {
    fn connect(&self, index: i32) -> BoxFuture<'_, Result<Leader, String>> {
        Box::pin(async move {
            let config = Client::config().set_all(&self.settings);
            let client = self.client.get_or_try_init(|| config.host(self.host.clone()).connect());
            let client = client.await.map_err(|error| error.to_string())?;
            let topic =
                client.admin().describe(Topic::named(TOPIC)).await.map_err(|error| format!("{error}. {REMEDY}"))?;
            let leader = topic.partitions.iter().find(|one| one.partition == index).and_then(|one| one.leader);
            let route = Route::Broker(leader.ok_or_else(|| format!("its partition {index} has no leader"))?);
            let connection = client.open(&route).await.map_err(|error| error.to_string())?;
            Ok(Leader { connection, topic_id: topic.id })
        })
    }
}
