//! Keeps a backup current: inside each broker, or as a process beside any Kafka cluster.
//!
//! `survey` and `commits` read what a point needs. `attempt`, `task`, `cut` and `point` decide. `session` runs them, `shares` and `copier` move the
//! batches, and `upkeep` applies the retention.

mod attempt;
mod board;
mod commits;
mod copier;
mod cut;
mod ledger;
mod point;
mod schemas;
mod session;
mod shares;
mod survey;
mod task;
mod team;
mod upkeep;

pub use board::Board;
pub use shares::broker_name;

use crate::archive::Backups;
use crate::archive::owner::BackupToken;
use crate::archive::witness::ClusterWitness;
use crate::error::BackupError;
use crate::settings::Schedule;
use crate::status::{Problem, Report, newest_summary};
use futures_util::future::join4;
use ottla_client::admin::ClusterId;
use ottla_client::{Client, ConnectError};
use ottla_guard::{GroupLedger, Guard, Place, WATCH};
use ottla_host::{Backoff, BoxFuture, Pauses};
use session::{Session, Site};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use team::Team;

/// A partition without a leader holds a point up for this long.
const CLIENT_DEFAULTS: [(&str, &str); 2] = [("default.api.timeout.ms", "10000"), ("request.timeout.ms", "10000")];
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(500), Duration::from_secs(10));
/// How often a writer that takes no points looks whether it has to.
const STANDBY_PAUSE: Duration = Duration::from_secs(1);
/// How long a single point is tried without progress. The guard's watch fits in.
const PATIENCE: Duration = WATCH.saturating_add(Duration::from_secs(30));

/// One writer of a backup.
pub struct Writer {
    /// The location.
    pub backups: Backups,
    /// What it copies.
    pub schedule: Schedule,
    /// A name that stays when it is restarted.
    pub name: String,
    /// The settings of its Kafka client.
    pub client: BTreeMap<String, String>,
    /// Tells the guard this installation from a copy of it.
    pub place: Place,
    /// Whether every broker is meant to have such a writer.
    pub is_in_broker: bool,
    /// Where it shows its state.
    pub board: Board,
}

/// What a single point copies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// The records that the backup lacks.
    NewRecords,
    /// All records, so that the point depends on no earlier pack.
    Everything,
}

impl Writer {
    /// Takes points and helps the other writers until it is dropped, which is safe at any moment.
    pub fn run(&self) -> BoxFuture<'_, Infallible> {
        Box::pin(async move {
            let mut pauses = PAUSE.pauses();
            loop {
                match self.connect().await {
                    Ok(site) => self.serve(&site).await,
                    Err(error) => self.fail(&error, &mut pauses).await,
                }
            }
        })
    }

    /// Returns when another cluster has taken the place of the site's.
    async fn serve(&self, site: &Site) {
        let help = Box::pin(shares::help(&site.archive, &site.client, &site.team));
        let work =
            join4(Box::pin(self.lead(site)), Box::pin(site.team.attend()), help, Box::pin(site.guard.clone().run()));
        tokio::select! {
            biased;
            () = site.witness.replaced() => {}
            (never, ..) = work => match never {},
        }
    }

    /// Returns when the backup has a point that began after this call. It reports nothing to the cluster, and stores its
    /// retention and its topics only in a backup that no continuous writer has used.
    pub fn once(&self, mut coverage: Coverage) -> BoxFuture<'_, Result<(), BackupError>> {
        Box::pin(async move {
            let site = Site { is_single: true, ..self.connect().await? };
            let clock = &site.archive.host().clock;
            let work = async {
                let mut seen = Vec::new();
                let mut pauses = PAUSE.pauses();
                let mut failing_since = None;
                loop {
                    let began = clock.monotonic();
                    let Err(error) = Box::pin(self.one_point(&site, &mut coverage, &mut seen)).await else {
                        return Ok(());
                    };
                    let has_advanced =
                        matches!(error, BackupError::Superseded) || clock.monotonic().since(began) > 2 * PATIENCE;
                    let since =
                        *failing_since.insert(failing_since.filter(|_| !has_advanced).unwrap_or(clock.monotonic()));
                    if !error.is_retriable() || clock.monotonic().since(since) > PATIENCE {
                        return Err(error);
                    }
                    self.fail(&error, &mut pauses).await;
                }
            };
            tokio::select! {
                biased;
                () = Box::pin(site.guard.clone().run()) => unreachable!("the guard runs until it is dropped"),
                result = Box::pin(work) => result,
            }
        })
    }

    /// `seen` has the time of each different point that this run has loaded.
    async fn one_point(&self, site: &Site, coverage: &mut Coverage, seen: &mut Vec<i64>) -> Result<(), BackupError> {
        let mut session = Session::load(site, &self.backups).await?;
        if *coverage == Coverage::Everything {
            session.ledger.state.copies.clear();
            session.ledger.commit().await?;
            *coverage = Coverage::NewRecords;
            seen.clear();
        }
        seen.push(session.ledger.state.point.as_ref().map_or(0, |point| point.completed_ms));
        seen.dedup();
        // Another writer may win each commit. Its second point began after its first, which came after this call.
        if seen.len() > 2 && session.selection() == session.ledger.state.selection {
            return Ok(());
        }
        session.take_point().await?;
        session.tidy(None).await
    }

    async fn connect(&self) -> Result<Site, BackupError> {
        let host = self.backups.host();
        let given =
            CLIENT_DEFAULTS.into_iter().chain(self.client.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let config = Client::config().host(host.clone()).set_all(given);
        let client =
            match Box::pin(config.set("client.id", "ottla-backup").connect_timeout(Duration::ZERO).connect()).await {
                Ok(client) => client,
                Err(ConnectError::Cluster(error)) => return Err(error.into()),
                Err(error) => return Err(BackupError::Refused(error.to_string())),
            };
        let cluster_id = client.admin().describe(ClusterId).await?;
        let archive = self.backups.of(&cluster_id);
        let group =
            format!("{}.{:08x}", crate::status::GROUP_PREFIX, ottla_wire::batch::crc(archive.location().as_bytes()));
        let witness = Arc::new(ClusterWitness::new((!self.is_in_broker).then(|| client.clone())));
        let guard = Guard::new(
            host,
            "the backup",
            BackupToken::new(&archive, &client, witness.clone()),
            Box::new(GroupLedger::new(&client, &group)),
            self.place.clone(),
        );
        *self.board.report.lock() = Report {
            writer: self.name.clone(),
            location: archive.location().to_owned(),
            since_ms: host.clock.wall().0,
            interval_ms: self.schedule.interval.as_millis() as i64,
            retention_ms: self.schedule.retention_ms,
            selection: self.schedule.selection.clone(),
            key_pair: archive.keyring.active_id().map(str::to_owned),
            is_of_tier: self.schedule.is_of_tier,
            ..Report::default()
        };
        let team = Team::new(host, &client, self.board.report.clone());
        let schedule = self.schedule.clone();
        Ok(Site {
            archive: archive.guarded(&guard),
            guard,
            witness,
            cluster_id,
            client,
            schedule,
            team,
            is_in_broker: self.is_in_broker,
            is_single: false,
        })
    }

    async fn lead(&self, site: &Site) -> Infallible {
        let mut pauses = PAUSE.pauses();
        // The team logs a report that fails for long.
        drop(site.team.report().await);
        loop {
            if !site.team.takes_points() {
                self.stand_by(&site.team.others());
                site.archive.host().sleep(STANDBY_PAUSE).await;
            } else if let Err(error) = Box::pin(self.take_points(site, &mut pauses)).await {
                self.fail(&error, &mut pauses).await;
            }
        }
    }

    /// Shows the backup as the others have it. A failure of this writer is over once one of them has completed a point.
    fn stand_by(&self, others: &[Report]) {
        let Some(summary) = newest_summary(others) else { return };
        let mut own = self.board.report.lock();
        if summary.current_ms > own.since_ms {
            own.problem = None;
            own.undeleted = None;
        }
        own.summary = Some(summary.clone());
    }

    async fn take_points(&self, site: &Site, pauses: &mut Pauses) -> Result<(), BackupError> {
        let host = site.archive.host();
        let mut session = Session::load(site, &self.backups).await?;
        while site.team.takes_points() {
            let next = host.clock.monotonic() + self.schedule.interval;
            session.take_point().await?;
            session.rehearse().await?;
            session.tidy(Some(next)).await?;
            *pauses = PAUSE.pauses();
            host.tasks.sleep_until(next).await;
        }
        Ok(())
    }

    /// Shows a failure, lets the other writers go first, and pauses.
    async fn fail(&self, error: &BackupError, pauses: &mut Pauses) {
        let host = self.backups.host();
        let pause = pauses.next_pause();
        if !matches!(error, BackupError::Superseded) {
            let mut own = self.board.report.lock();
            let problem = Some(Problem { text: error.to_string(), is_retriable: error.is_retriable() });
            // Every start and change of a leader may cost one attempt.
            if own.problem.is_none() && error.is_retriable() {
                tracing::info!(%error, "the backup in {} tries again", self.backups.location());
            } else if own.problem != problem || pause < PAUSE.longest {
                tracing::warn!(%error, "this writer adds no point to the backup in {}, and tries again", self.backups.location());
            }
            own.problem = problem;
            own.since_ms = host.clock.wall().0;
        }
        host.sleep(pause).await;
    }
}
