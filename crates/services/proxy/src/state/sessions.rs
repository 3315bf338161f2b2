//! Opens the SQL sessions of users. The sessions of one login share what they learn about the cluster.

use super::Service;
use ottla_net::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Method, StatusCode, request};
use ottla_sql::{ConnectApi, SessionCache, SqlEndpoints, SqlSession};
use ottla_web::login::User;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

/// A cache ends with the next statement after its login has ended. Lock order: a leaf.
#[derive(Default)]
pub(crate) struct SessionCaches(Mutex<Vec<(Weak<User>, Arc<SessionCache>)>>);

/// The login with which a statement changes a view in Connect. That of the proxy would give each user its rights.
#[derive(Clone)]
pub(crate) enum WorkerLogin {
    Anonymous,
    Password(HeaderValue),
}

struct UserWorkers {
    service: Arc<Service>,
    login: WorkerLogin,
}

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
    pub(crate) fn sql_session(self: &Arc<Service>, user: &Arc<User>, login: WorkerLogin) -> SqlSession {
        let session = SqlSession::new(SqlEndpoints {
            client: user.client.clone(),
            registry: self.schemas.client(),
            registry_url: None,
            connect: Box::new(UserWorkers { service: self.clone(), login }),
            masks: None,
            protection: None,
        });
        session.sharing(self.sql_caches.of(user))
    }
}

impl UserWorkers {
    /// Runs a request as a task of the host, because the thread of a statement has no runtime.
    fn wait<T: Send + 'static>(&self, request: impl Future<Output = T> + Send + 'static) -> Option<T> {
        let (sender, receiver) = mpsc::sync_channel(1);
        self.service.host.tasks.spawn("SQL request", Box::pin(async move { drop(sender.send(request.await)) }));
        receiver.recv().ok()
    }
}

impl ConnectApi for UserWorkers {
    fn send(&self, method: Method, target: &str, body: Option<&Json>) -> Result<(StatusCode, Json), String> {
        let body = body.map(Json::to_string).unwrap_or_default();
        let mut request = request(method, target, body).ok_or("the name of the query fits no URL")?;
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let WorkerLogin::Password(login) = &self.login {
            request.headers_mut().insert(AUTHORIZATION, login.clone());
        }
        let service = self.service.clone();
        self.wait(async move { service.workers.send(&service.host, request).await }).ok_or("the server is stopping")?
    }

    fn peek(&self, target: &str, timeout: Duration) -> Option<Json> {
        if !self.service.workers.are_reachable(self.service.host.clock.monotonic()) {
            return None;
        }
        let service = self.service.clone();
        let target = target.to_owned();
        self.wait(async move { service.workers.get(&service.host, &target, timeout).await })?
    }
}
