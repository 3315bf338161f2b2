//! Waits for the transactions that may still commit rows below a bound.
//!
//! A row gets its number or its timestamp before its transaction commits, so a later row can be visible first. The bound
//! of a pass is therefore read first. A transaction that begins afterwards gets only greater values. Once all
//! transactions have ended that were running then, no row below the bound is missing.

use super::settings::QuerySettings;
use crate::connection::{Cause, Dialect, Failure, Pool, Session, awaiting};
use ottla_connector::{Done, Fault, host, sleep};
use ottla_host::{Backoff, Monotonic};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};

/// The sessions of query sources write nothing.
pub(super) const APPLICATION: &str = "ottla-query-source";

/// The pause between two listings doubles from the first value to the second.
const PAUSES: Backoff = Backoff::up_to(Duration::from_millis(20), Duration::from_secs(1));
/// InnoDB renews its list of transactions only if no session has read it for 100 ms.
const INNODB_CACHE_MS: u64 = 110;
const STALE_LISTS_MAX: u64 = 30;
/// Matches MySQL's statements that add no rows.
const HARMLESS: &str = "'^[[:space:](]*(/[*][^*]*[*]/)?[[:space:]]*(select|show|alter|create|optimize|analyze)'";
/// The user of MySQL's own threads. They apply rows that have their values already, and Group Replication's never ends.
const SYSTEM_USER: &str = "'system user'";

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
    /// MySQL's oldest statement that may write. InnoDB lists it only after it has got its values.
    oldest_statement: Option<Running>,
    is_denied: bool,
}

struct Running {
    session: String,
    age_s: u64,
}

#[derive(Clone, PartialEq, Eq)]
struct Open {
    id: String,
    /// None for a prepared transaction.
    session: Option<String>,
}

impl Listing {
    /// Returns a statement that may have been running at `instant`.
    fn statement_from_before(&self, instant: Monotonic) -> Option<&Running> {
        let passed_s = self.began?.since(instant).as_secs();
        self.oldest_statement.as_ref().filter(|statement| statement.age_s >= passed_s)
    }
}

impl Open {
    fn description(&self, dialect: Dialect) -> String {
        match (&self.session, dialect) {
            (Some(session), _) => format!("the open transaction of session {session}"),
            (None, Dialect::Postgres) => "a prepared transaction (see pg_prepared_xacts)".to_owned(),
            (None, Dialect::MySql) => "a prepared transaction (see XA RECOVER)".to_owned(),
        }
    }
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
        let obstacle = watch::Sender::new("a list of the open transactions".to_owned());
        let endpoint = &self.pool.url.endpoint;
        let reason = || {
            format!(
                "new rows of the database at {endpoint} wait for {}, which may still commit earlier rows. \
                 End it, or set transaction.wait.max.ms",
                *obstacle.borrow()
            )
        };
        let waiting = awaiting(reason, Box::pin(self.wait(&obstacle)));
        match self.wait_max {
            None => waiting.await,
            Some(Duration::ZERO) => Ok(()),
            Some(wait_max) => host().within(wait_max, waiting).await.unwrap_or_else(|| {
                let obstacle = &*obstacle.borrow();
                tracing::warn!("the wait for {obstacle} ends after transaction.wait.max.ms; its rows may be skipped");
                Ok(())
            }),
        }
    }

    /// Keeps the description of what it waits for in `obstacle`.
    async fn wait(&self, obstacle: &watch::Sender<String>) -> Done {
        let began = host().clock.monotonic();
        let mut listing = self.list().await?;
        while let Some(statement) = listing.statement_from_before(began) {
            obstacle.send_replace(format!("the statement of session {}", statement.session));
            sleep(PAUSES.longest / 4).await;
            listing = self.list().await?;
        }
        let running = listing.open.clone();
        listing = self.outlast_these(running, listing, obstacle).await?;
        // A transaction changes its id when it is prepared.
        let prepared = listing.open.iter().filter(|open| open.session.is_none()).cloned().collect();
        self.outlast_these(prepared, listing, obstacle).await.map(drop)
    }

    async fn outlast_these(
        &self,
        mut awaited: Vec<Open>,
        mut listing: Arc<Listing>,
        obstacle: &watch::Sender<String>,
    ) -> Done<Arc<Listing>> {
        let mut pauses = PAUSES.pauses();
        while let Some(open) = awaited.first() {
            obstacle.send_replace(open.description(self.pool.url.dialect));
            sleep(pauses.next_pause()).await;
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
        "SELECT id, time FROM information_schema.processlist \
         WHERE user <> {SYSTEM_USER} AND LOWER(info) NOT REGEXP {HARMLESS} ORDER BY time DESC LIMIT 1"
    );
    let oldest = session.texts(&statements).await?.pop();
    // The age is negative if the session has set its clock ahead.
    let oldest_statement = oldest.map(|[session, age]| Running { session, age_s: age.parse().unwrap_or(0) });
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
