//! Waits for the transactions that may still commit rows below a bound.
//!
//! A row gets its number or its timestamp before its transaction commits, so a later row can be visible first. The bound
//! of a pass is therefore read first. A transaction that begins afterwards gets only greater values. Once all
//! transactions have ended that were running then, no row below the bound is missing.

use super::settings::QuerySettings;
use crate::connection::{Cause, Dialect, Failure, Pool, Session};
use ottla_connect::{Done, Fault, host, sleep};
use ottla_host::Monotonic;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The sessions of query sources write nothing.
pub(super) const APPLICATION: &str = "ottla-query-source";

/// The pause between two listings doubles from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
const WARNING_AFTER: Duration = Duration::from_secs(60);
/// InnoDB renews its list of transactions only if no session has read it for 100 ms.
const INNODB_CACHE_MS: u64 = 110;
const STALE_LISTS_MAX: u64 = 30;
/// Matches MySQL's statements that add no rows.
const HARMLESS: &str = "'^[[:space:](]*(/[*][^*]*[*]/)?[[:space:]]*(select|show|alter|create|optimize|analyze)'";

/// The running transactions of a database, which the readers of a task list together.
pub(super) struct Transactions {
    pool: Arc<Pool>,
    /// PostgreSQL's `now()` is the start of a transaction, so with timestamps one that has only read counts, too.
    counts_readers: bool,
    wait_max: Option<Duration>,
    timeout: Duration,
    /// It stays locked while the next listing is made, because concurrent listings keep InnoDB's list stale.
    last: Mutex<Option<Arc<Listing>>>,
}

#[derive(Default)]
struct Listing {
    began: Option<Monotonic>,
    open: Vec<Open>,
    /// The age in seconds of MySQL's oldest statement that may write. InnoDB lists it only after it has got its values.
    oldest_statement: Option<u64>,
    is_denied: bool,
}

#[derive(Clone, PartialEq, Eq)]
struct Open {
    id: String,
    /// None for a prepared transaction.
    session: Option<String>,
}

impl Transactions {
    pub(super) fn new(pool: Arc<Pool>, settings: &QuerySettings) -> Transactions {
        let wait_max = settings.wait_max_ms.try_into().ok().map(Duration::from_millis);
        Transactions {
            pool,
            counts_readers: settings.uses_timestamps(),
            wait_max,
            timeout: settings.timeout,
            last: Mutex::default(),
        }
    }

    /// Returns when all transactions have ended that are running now.
    pub(super) async fn outlast(&self) -> Done {
        match self.wait_max {
            None => self.wait().await,
            Some(Duration::ZERO) => Ok(()),
            Some(wait_max) => host().within(wait_max, self.wait()).await.unwrap_or_else(|| {
                tracing::warn!(
                    "a transaction is open for longer than transaction.wait.max.ms; its rows may be skipped"
                );
                Ok(())
            }),
        }
    }

    async fn wait(&self) -> Done {
        let began = host().clock.monotonic();
        let mut listing = self.list().await?;
        let is_older = |listing: &Listing| {
            listing.oldest_statement.zip(listing.began).is_some_and(|(age, now)| age >= now.since(began).as_secs())
        };
        while is_older(&listing) {
            sleep(PAUSES.1 / 4).await;
            listing = self.list().await?;
        }
        let running = listing.open.clone();
        listing = self.outlast_these(running, listing).await?;
        // A transaction changes its id when it is prepared.
        let prepared = listing.open.iter().filter(|open| open.session.is_none()).cloned().collect();
        self.outlast_these(prepared, listing).await.map(drop)
    }

    async fn outlast_these(&self, mut awaited: Vec<Open>, mut listing: Arc<Listing>) -> Done<Arc<Listing>> {
        let (mut pause, mut waited) = (PAUSES.0, Duration::ZERO);
        while let Some(Open { session, .. }) = awaited.first() {
            if waited >= WARNING_AFTER {
                let session = session.as_deref().unwrap_or("prepared");
                tracing::warn!(
                    session,
                    "new rows wait for an open transaction; end it, or set transaction.wait.max.ms"
                );
                waited = Duration::ZERO;
            }
            sleep(pause).await;
            (waited, pause) = (waited + pause, (pause * 2).min(PAUSES.1));
            listing = self.list().await?;
            awaited.retain(|open| listing.open.contains(open));
        }
        Ok(listing)
    }

    /// Returns a listing that began after this call.
    async fn list(&self) -> Done<Arc<Listing>> {
        let host = host();
        let asked = host.clock.monotonic();
        let mut last = self.last.lock().await;
        if let Some(listing) = last.as_ref().filter(|listing| listing.began > Some(asked)) {
            return Ok(listing.clone());
        }
        let mut session = self.pool.take().await?;
        let began = Some(host.clock.monotonic());
        let listing = async {
            match session.dialect() {
                Dialect::Postgres => Ok(Some(self.of_postgres(&mut session).await?)),
                Dialect::MySql => of_mysql(&mut session).await,
            }
        };
        let listing = match host.within(self.timeout, listing).await.ok_or_else(QuerySettings::timed_out)? {
            Ok(Some(listing)) => listing,
            Ok(None) => {
                return Err(Fault::Retry(
                    "information_schema.innodb_trx stays stale, because other sessions read it too often".into(),
                ));
            }
            Err(failure) if failure.cause == Cause::Privilege => {
                if last.as_ref().is_none_or(|listing| !listing.is_denied) {
                    tracing::warn!(
                        error = failure.message,
                        "rows of open transactions may be skipped; GRANT the privilege to the connector's user"
                    );
                }
                Listing { is_denied: true, ..Listing::default() }
            }
            Err(failure) => return Err(failure.into()),
        };
        session.release().await;
        Ok(last.insert(Arc::new(Listing { began, ..listing })).clone())
    }

    /// Every user may read these columns. `nextval` locks its sequence until the transaction ends, as a write locks its table.
    async fn of_postgres(&self, session: &mut Session) -> Result<Listing, Failure> {
        let here = "l.database = (SELECT oid FROM pg_database WHERE datname = current_database())";
        let condition = if self.counts_readers {
            format!(
                "(locktype = 'virtualxid' AND datname = current_database() AND application_name <> '{APPLICATION}') OR (pid IS NULL AND {here})"
            )
        } else {
            format!("mode = 'RowExclusiveLock' AND {here}")
        };
        // Autovacuum has no user.
        let sql = format!(
            "SELECT DISTINCT virtualtransaction, pid FROM pg_locks l LEFT JOIN pg_stat_activity USING (pid) \
             WHERE (pid IS NULL OR (usesysid IS NOT NULL AND pid <> pg_backend_pid())) AND ({condition})"
        );
        let open = session
            .texts(&sql)
            .await?
            .into_iter()
            .map(|[id, pid]| Open { id, session: Some(pid).filter(|pid| !pid.is_empty()) });
        Ok(Listing { open: open.collect(), ..Listing::default() })
    }
}

/// Returns None if InnoDB's list stays stale. The list is fresh if it has this session's own query, with a random token.
async fn of_mysql(session: &mut Session) -> Result<Option<Listing>, Failure> {
    let statements = format!(
        "SELECT MAX(time) FROM information_schema.processlist WHERE info IS NOT NULL AND LOWER(info) NOT REGEXP {HARMLESS}"
    );
    let oldest_statement = session.texts(&statements).await?.first().and_then(|[age]| age.parse().ok());
    for attempt in 1..=STALE_LISTS_MAX {
        let token = host().chance.below("query source", 1 << 62);
        let sql = format!(
            "SELECT trx_query LIKE '%{token}%', trx_mysql_thread_id, trx_started, \
                 trx_rows_modified > 0 OR trx_lock_structs > 0 OR LOWER(trx_query) NOT REGEXP {HARMLESS} \
             FROM information_schema.innodb_trx"
        );
        session.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT").await?;
        let all = session.texts::<4>(&sql).await;
        session.execute("COMMIT").await?;
        let all = all?;
        if all.iter().any(|[is_own, ..]| is_own == "1") {
            let open = all.into_iter().filter(|[.., may_write]| may_write == "1");
            let open = open.map(|[_, thread, id, _]| Open { id, session: Some(thread).filter(|thread| thread != "0") });
            return Ok(Some(Listing { open: open.collect(), oldest_statement, ..Listing::default() }));
        }
        sleep(Duration::from_millis(INNODB_CACHE_MS + host().chance.below("query source", 50 * attempt))).await;
    }
    Ok(None)
}
