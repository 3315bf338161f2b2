//! Finds the set S of the transactions that a snapshot sees.
//!
//! A transaction is in the binlog before other sessions see it, for as long as a semi-synchronous replica takes.
//! MariaDB names the place that a snapshot sees, and MySQL adds a GTID to `gtid_executed` after its commit is visible.
//! Without GTIDs, MySQL counts the transactions between binlog and visibility. They become visible in the order of the
//! binlog, so these are the newest ones. A place is therefore visible once at least that many transactions follow it.

use crate::changes::Seen;
use crate::connection::Dialect;
use crate::mysql::place::Place;
use crate::mysql::server::{Link, ServerKind};
use ottla_connector::{Done, sleep};
use std::time::Duration;

/// The attempts to prove a place visible before a chunk uses an older one, which only removes more of its rows.
const PROOFS_MAX: usize = 50;
const EXACT_ATTEMPTS_MAX: usize = 10;
const PAUSE: Duration = Duration::from_millis(2);
const EVENTS_PER_QUERY: usize = 500;

#[derive(Default)]
pub(super) struct Visibility {
    /// The newest place of MySQL without GTIDs that is known to be visible.
    visible: Place,
    /// What [`Visibility::settle`] waits for.
    pending: Option<Pending>,
}

enum Pending {
    /// The GTIDs that sessions owned.
    Owned(Vec<String>),
    Place(Proof),
}

/// Counts the transactions behind a place.
struct Proof {
    place: Place,
    /// The start of the first event that is not counted.
    next: u64,
    following: usize,
}

impl Visibility {
    /// Starts a transaction and returns its S.
    pub(super) async fn begin(&mut self, link: &mut Link) -> Done<Seen> {
        let seen = match link.server.kind {
            ServerKind::MariaDb => return Ok(Seen::UpTo(link.begin_at_place().await?.transaction())),
            ServerKind::MySqlWithGtids => link.gtids("@@global.gtid_executed").await?.seen(),
            ServerKind::MySqlWithoutGtids => self.prove_end(link).await?,
        };
        link.begin().await?;
        Ok(seen)
    }

    /// Tries to start a transaction that sees no more than its S, because rows without a key would come twice otherwise.
    pub(super) async fn begin_exactly(&mut self, link: &mut Link) -> Done<Seen> {
        for _ in 0..EXACT_ATTEMPTS_MAX {
            let end = link.end_of_log().await?;
            let seen = self.begin(link).await?;
            if link.server.kind == ServerKind::MariaDb || link.end_of_log().await? == end {
                return Ok(seen);
            }
            link.run("COMMIT").await?;
        }
        self.begin(link).await
    }

    async fn prove_end(&mut self, link: &mut Link) -> Done<Seen> {
        let mut proof = Proof::of_end(link).await?;
        for _ in 0..PROOFS_MAX {
            if proof.advance(link).await? {
                self.visible = proof.place;
                break;
            }
            sleep(PAUSE).await;
        }
        Ok(Seen::UpTo(self.visible.transaction()))
    }

    /// Returns true if all is visible that was in the binlog at the first call since the last `true`.
    pub(super) async fn settle(&mut self, link: &mut Link) -> Done<bool> {
        let mut pending = match self.pending.take() {
            Some(pending) => pending,
            None if link.server.kind == ServerKind::MySqlWithGtids => Pending::Owned(owned(link).await?),
            None => Pending::Place(Proof::of_end(link).await?),
        };
        let is_settled = match &mut pending {
            Pending::Owned(gtids) => !owned(link).await?.iter().any(|gtid| gtids.contains(gtid)),
            Pending::Place(proof) if link.server.kind == ServerKind::MariaDb => {
                let visible = link.begin_at_place().await?;
                link.run("COMMIT").await?;
                visible.position() >= proof.place.position()
            }
            Pending::Place(proof) => proof.advance(link).await?,
        };
        match pending {
            _ if !is_settled => self.pending = Some(pending),
            Pending::Place(proof) => self.visible = proof.place,
            Pending::Owned(_) => {}
        }
        Ok(is_settled)
    }
}

impl Proof {
    async fn of_end(link: &mut Link) -> Done<Proof> {
        let place = link.end_of_log().await?;
        Ok(Proof { next: place.offset, place, following: 0 })
    }

    /// Returns whether the place is visible. The server's count is read after ours, so it includes what we have counted.
    async fn advance(&mut self, link: &mut Link) -> Done<bool> {
        if committing(link).await? <= self.following {
            return Ok(true);
        }
        let file = Dialect::MySql.literal(&self.place.file);
        let events =
            link.rows(&format!("SHOW BINLOG EVENTS IN {file} FROM {} LIMIT {EVENTS_PER_QUERY}", self.next)).await?;
        let is_ordered = link.server.variable("binlog_order_commits") == "ON";
        for [_, _, kind, _, end] in events {
            // The server closes a file only after all of its transactions are committed.
            if kind == "Rotate" || kind == "Stop" {
                return Ok(true);
            }
            self.following += usize::from(is_ordered && (kind == "Anonymous_Gtid" || kind == "Gtid"));
            self.next = self.next.max(end.parse()?);
        }
        Ok(false)
    }
}

/// Returns the number of MySQL's transactions that may be in the binlog without being visible.
pub(super) async fn committing(link: &mut Link) -> Done<usize> {
    let [_, anonymous] = link.row("SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'").await?;
    let with_gtids = if link.server.variable("gtid_mode") == "OFF" { 0 } else { owned(link).await?.len() };
    Ok(anonymous.parse::<usize>()? + with_gtids)
}

/// Returns the GTIDs of the transactions that are being committed.
async fn owned(link: &mut Link) -> Done<Vec<String>> {
    // The text has the form `uuid:5#thread:6#thread,uuid:…`.
    let [text] = link.row("SELECT @@global.gtid_owned").await?;
    let mut gtids = Vec::new();
    for (source, items) in text.split(',').filter_map(|part| part.trim().split_once(':')) {
        gtids.extend(items.split(':').filter(|item| item.contains('#')).map(|item| format!("{source}:{item}")));
    }
    Ok(gtids)
}
