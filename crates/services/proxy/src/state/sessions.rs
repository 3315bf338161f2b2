//! Opens the SQL sessions of users. The sessions of one login share what they learn about the cluster.

use super::Service;
use ottla_net::http::{Method, StatusCode};
use ottla_sql::{ConnectApi, SessionCache, SqlEndpoints, SqlSession};
use ottla_web::login::User;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

/// A cache ends with the next statement after its login has ended. Lock order: a leaf.
#[derive(Default)]
pub(crate) struct SessionCaches(Mutex<Vec<(Weak<User>, Arc<SessionCache>)>>);

struct ReadOnlyWorkers(Arc<Service>);

impl SessionCaches {
    fn of(&self, user: &Arc<User>) -> Arc<SessionCache> {
        let mut all = self.0.lock();
        all.retain(|(known, _)| known.strong_count() > 0);
        if let Some((_, cache)) = all.iter().find(|(known, _)| known.as_ptr() == Arc::as_ptr(user)) {
            return cache.clone();
        }
        let cache = Arc::<SessionCache>::default();
        all.push((Arc::downgrade(user), cache.clone()));
        cache
    }
}

impl Service {
    pub(crate) fn sql_session(self: &Arc<Service>, user: &Arc<User>) -> SqlSession {
        let session = SqlSession::new(SqlEndpoints {
            client: user.client.clone(),
            registry: self.schemas.client(),
            registry_url: None,
            connect: Box::new(ReadOnlyWorkers(self.clone())),
            masks: None,
            protection: None,
        });
        session.sharing(self.sql_caches.of(user))
    }
}

impl ConnectApi for ReadOnlyWorkers {
    fn send(&self, _: Method, _: &str, _: Option<&Json>) -> Result<(StatusCode, Json), String> {
        Err("the REST proxy changes nothing in Connect".to_owned())
    }

    /// The request is a task of the host, because the thread of a statement has no runtime.
    fn peek(&self, target: &str, timeout: Duration) -> Option<Json> {
        if !self.0.workers.are_reachable(self.0.host.clock.monotonic()) {
            return None;
        }
        let service = self.0.clone();
        let target = target.to_owned();
        let (sender, receiver) = mpsc::sync_channel(1);
        let request = async move { drop(sender.send(service.workers.get(&service.host, &target, timeout).await)) };
        self.0.host.tasks.spawn("SQL request", Box::pin(request));
        receiver.recv().ok()?
    }
}
