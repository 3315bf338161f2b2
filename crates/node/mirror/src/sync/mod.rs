//! The sync task of a mirror, which copies everything but the records. It runs on the leader of the topic of the reports,
//! and is a client of both clusters. It may be aborted at any await: each step can be repeated.

mod access;
mod groups;
mod interlude;
mod journal;
mod new_schemas;
mod round;
mod schemas;
mod starts;
mod switched;
mod topics;
mod whole;

use crate::inventory::{self, Scope};
use crate::plan::points::Points;
use crate::settings::{REQUEST, Rules};
use crate::source::{SHARED_ID, Source, trouble_asking, trouble_connecting};
use crate::status::{INTERVAL, SyncReport, Trouble};
use journal::Journal;
use ottla_client::Client;
use ottla_client::admin::{ClusterId, Configs};
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use ottla_metadata::mirror::{self, Mirror, MirrorTopic, SOURCE_CLUSTER_ID};
pub use round::Site;
use round::{Findings, Round, trouble_here};
use std::collections::BTreeSet;
use std::time::Duration;
use whole::WholeRounds;

/// The time between two rounds that also copy settings, ACLs, quotas and schemas.
const WHOLE_ROUND_INTERVAL: Duration = Duration::from_secs(30);
/// The pause after the own cluster has failed the task, as it does until the topic of the reports has a leader.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The task of one mirror between two rounds.
struct Task<'a> {
    site: &'a Site,
    mirror: &'a Mirror,
    here: Client,
    journal: Journal,
    /// The mirror with its secrets. A failed round drops this and the client, so that the next one reads the files again.
    resolved: Option<Mirror>,
    source: Option<Source>,
    points: Points,
    whole: WholeRounds,
    /// What the last whole round has found beyond topics and offsets.
    slow: Findings,
    next_whole: Monotonic,
    last_whole_took: Duration,
    /// The troubles of the last report, which are in the log already.
    logged: BTreeSet<Trouble>,
}

/// Returns the task of a mirror, which runs until it is aborted. It has to be started anew when the mirror's settings change.
///
/// The tasks are boxed here, so that their code is compiled with this crate's level of optimization and not with the broker's.
pub fn run(site: Site, mirror: Mirror) -> BoxFuture<'static, ()> {
    Box::pin(repeat(site, mirror))
}

async fn repeat(site: Site, mirror: Mirror) {
    let mut logged = None;
    loop {
        let trouble = Box::pin(work(&site, &mirror)).await;
        if logged.as_ref() != Some(&trouble) {
            tracing::warn!(mirror = mirror.name, %trouble, "topics and offsets of a mirror are not copied; retrying");
        }
        logged = Some(trouble);
        site.sleep(RETRY_PAUSE).await;
    }
}

/// Removes the records of deleted mirrors. The task of any mirror does the same when it starts.
pub fn tidy(site: Site) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let tidied = async { Journal::open(&site.connect().await?, "", &*site.image).await };
        if let Err(trouble) = Box::pin(tidied).await {
            tracing::warn!(%trouble, "the reports of deleted mirrors stay until the next mirror starts");
        }
    })
}

/// Runs rounds until the own cluster takes no report.
async fn work(site: &Site, mirror: &Mirror) -> Trouble {
    let mut task = match Task::open(site, mirror).await {
        Ok(task) => task,
        Err(trouble) => return trouble,
    };
    loop {
        let next = site.host.clock.monotonic() + INTERVAL;
        let mut findings = Findings::default();
        let failure = Box::pin(task.round(&mut findings)).await.err();
        if let Err(trouble) = task.report(findings, failure).await {
            return trouble;
        }
        site.host.tasks.sleep_until(next).await;
    }
}

impl<'a> Task<'a> {
    async fn open(site: &'a Site, mirror: &'a Mirror) -> Result<Task<'a>, Trouble> {
        let here = site.connect().await?;
        Ok(Task {
            journal: Box::pin(Journal::open(&here, &mirror.name, &*site.image)).await?,
            site,
            mirror,
            here,
            resolved: None,
            source: None,
            points: Points::default(),
            whole: WholeRounds::default(),
            slow: Findings::default(),
            next_whole: site.host.clock.monotonic(),
            last_whole_took: Duration::ZERO,
            logged: BTreeSet::new(),
        })
    }

    async fn round(&mut self, findings: &mut Findings) -> Result<(), Trouble> {
        let mirror = self.resolved.take().map_or_else(|| (self.site.resolve)(self.mirror), Ok)?;
        let rules = Rules::read(&mirror.settings)
            .map_err(|fault| Trouble::new(format!("A setting of the mirror is wrong: {fault}."), "Correct it."))?;
        let is_requested = rules.request != self.journal.last.request;
        if !self.has_copies() {
            // A failover needs no source, so this comes before the first request to it.
            self.whole.new_schemas = None;
            schemas::release(self.site, &mirror, &rules, &mut self.journal).await?;
        }
        let source = self.reach(&mirror, &rules).await?;
        let image = (self.site.image)();
        let is_own = |name: &str| MirrorTopic::find(&image, name).is_some_and(|topic| topic.mirror == mirror.name);
        let scope =
            Scope { rules: &rules, topics: &|name| rules.copies_topic(name) || is_own(name), position_topics: &[] };
        let offsets_due = self.site.host.clock.monotonic() + INTERVAL;
        let positions = inventory::positions(&source.admin(), scope).await;
        let mut round = Round {
            site: self.site,
            mirror: &mirror,
            rules: &rules,
            is_requested,
            here: self.here.admin(),
            there: source.admin(),
            source_client: source.client(),
            scope,
            source: positions.map_err(|error| trouble_asking(&error))?,
            journal: &mut self.journal,
            points: &mut self.points,
            offsets_due,
            grown_groups: BTreeSet::new(),
        };
        Box::pin(topics::copy(&mut round, findings)).await?;
        Box::pin(groups::copy(&mut round, findings)).await;
        let now = self.site.host.clock.monotonic();
        if now >= self.next_whole {
            self.slow = Box::pin(self.whole.run(&mut round, &findings.obstacles)).await?;
            // A large registry must not be read all the time. A single slow round has only met a timeout.
            let taken = self.site.host.clock.monotonic().since(now);
            let usual = taken.min(std::mem::replace(&mut self.last_whole_took, taken));
            self.next_whole = now + WHOLE_ROUND_INTERVAL.max(usual * 4);
        }
        self.source = Some(source);
        self.resolved = Some(mirror);
        Ok(())
    }

    fn has_copies(&self) -> bool {
        MirrorTopic::all(&(self.site.image)())
            .any(|(_, topic)| topic.mirror == self.mirror.name && topic.state.is_copy())
    }

    /// Returns a client of the source, which has the right cluster id.
    async fn reach(&mut self, mirror: &Mirror, rules: &Rules) -> Result<Source, Trouble> {
        let source = match self.source.take() {
            Some(source) => source,
            None => {
                if let Some(task) = &mut self.whole.new_schemas {
                    task.is_outdated = true;
                }
                let settings: Vec<(&str, &str)> =
                    mirror.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
                let connected = Source::connect(&self.site.host, &self.mirror.name, settings).await;
                connected.map_err(|error| trouble_connecting(&error))?
            }
        };
        let found = source.cluster_id().await.map_err(|error| trouble_asking(&error))?;
        let admin = self.here.admin();
        if found == admin.describe(ClusterId).await.map_err(|error| trouble_here(&error))? {
            let cause = format!("The source is this cluster itself, or has its id {found}.");
            return Err(Trouble::new(cause, format!("Check bootstrap.servers. {SHARED_ID}")));
        }
        match &rules.source_cluster_id {
            Some(id) if *id != found => {
                self.whole.new_schemas = None;
                Err(Trouble::new(
                    format!("The source has the cluster id {found}, but the mirror was made for {id}."),
                    "Correct bootstrap.servers, or create another mirror for the other cluster.",
                ))
            }
            None if !found.is_empty() => {
                let id = Configs::all_brokers().set(&mirror::key(&self.mirror.name, SOURCE_CLUSTER_ID), found);
                admin.alter(id).await.map_err(|error| trouble_here(&error))?;
                Ok(source)
            }
            Some(_) | None => Ok(source),
        }
    }

    async fn report(&mut self, mut findings: Findings, failure: Option<Trouble>) -> Result<(), Trouble> {
        findings.add(self.slow.clone());
        // What differed when the source last responded is what a failover has to name.
        let found = if failure.is_some() { self.journal.last.clone() } else { findings.into_report() };
        let report = SyncReport {
            time_ms: self.site.host.clock.wall().0,
            request: self.mirror.get(REQUEST).and_then(|text| text.parse().ok()).unwrap_or(0),
            failure,
            ..found
        };
        let obstacles = report.obstacles.iter().map(|obstacle| &obstacle.trouble);
        let troubles: BTreeSet<Trouble> = report.failure.iter().chain(obstacles).cloned().collect_tree();
        for trouble in troubles.difference(&self.logged) {
            tracing::warn!(mirror = self.mirror.name, %trouble, "a mirror does not copy everything");
        }
        self.logged = troubles;
        self.journal.report(report).await
    }
}
