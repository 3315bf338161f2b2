//! The sessions of a task, which its readers or writers share.

use super::{Session, Url, awaiting};
use ottla_connector::{Done, host};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

pub(crate) struct Pool {
    pub(crate) url: Arc<Url>,
    idle: Mutex<Vec<Session>>,
    permits: Semaphore,
}

/// A session of a pool. Unless it is released it is closed, so no session returns in the middle of a statement.
pub(crate) struct Lease<'a> {
    session: Session,
    pool: &'a Pool,
    _permit: SemaphorePermit<'a>,
}

impl Pool {
    /// Opens the first session, so that a wrong address or password shows at once.
    pub(crate) async fn open(url: Url, sessions_max: usize) -> Done<Pool> {
        let url = Arc::new(url);
        let idle = Mutex::new(vec![Session::open(url.clone()).await?]);
        Ok(Pool { url, idle, permits: Semaphore::new(sessions_max) })
    }

    /// Returns a session.
    pub(crate) async fn take(&self) -> Done<Lease<'_>> {
        self.lease(self.permit().await?).await
    }

    /// Waits until a session is free. Dropping the future has no effect.
    pub(crate) async fn permit(&self) -> Done<SemaphorePermit<'_>> {
        let reason = || {
            let endpoint = &self.url.endpoint;
            format!(
                "the task waits for one of its connections to {endpoint}, which are all in use. Raise connection.pool.max_size"
            )
        };
        Ok(awaiting(reason, self.permits.acquire()).await?)
    }

    /// Returns the session for a permit. One that the server has closed meanwhile is replaced.
    pub(crate) async fn lease<'a>(&'a self, permit: SemaphorePermit<'a>) -> Done<Lease<'a>> {
        let idle = self.idle.lock().await.pop();
        if let Some(mut session) = idle
            && let Some(Ok(_)) = host().within(self.url.endpoint.connect_timeout, session.execute("SELECT 1")).await
        {
            return Ok(Lease { session, pool: self, _permit: permit });
        }
        Ok(Lease { session: Session::open(self.url.clone()).await?, pool: self, _permit: permit })
    }
}

impl Lease<'_> {
    pub(crate) async fn release(self) {
        self.pool.idle.lock().await.push(self.session);
    }
}

impl Deref for Lease<'_> {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.session
    }
}

impl DerefMut for Lease<'_> {
    fn deref_mut(&mut self) -> &mut Session {
        &mut self.session
    }
}
