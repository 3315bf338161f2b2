//! What workers exchange in a rebalance. A job travels like a partition: a connector's name, and a task's number or -1.
//!
//! The group has Kafka's type `connect` and the protocol `ottla`, so the broker refuses a mix with Java's workers.

use crate::assign::{Candidate, assign};
use crate::herd::view::{Leader, Plan};
use crate::herd::{Failing, Herd, Outcome, worker_id};
use crate::store::Job;
use ottla_client::group::{Share, Standing, Subscriber, Topics};
use ottla_client::{Assignor, Partitions, TopicPartition};
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Time for the other workers to receive and start their shares before the next task is moved.
const MOVE_PAUSE: Duration = Duration::from_millis(300);

pub(super) struct Protocol {
    herd: Arc<Herd>,
    /// A random number by which the leader recognizes its own announcement, even if two workers share a URL.
    instance: u64,
    delay: Duration,
    /// Lost workers, and until when their jobs wait for them. Lock order: before the locks of the herd.
    awaited: Mutex<BTreeMap<String, Monotonic>>,
}

/// From each member to the leader.
#[derive(Serialize, Deserialize)]
struct Offer {
    url: String,
    classes: BTreeSet<String>,
}

/// From the leader to each member.
#[derive(Serialize, Deserialize)]
struct Announcement {
    /// The URL of the leader.
    leader: String,
    instance: u64,
    workers: BTreeSet<String>,
}

impl Assignor for Protocol {
    fn protocol_type(&self) -> &str {
        "connect"
    }

    fn name(&self) -> &str {
        "ottla"
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        self.herd.view.send_modify(|view| view.is_rebalancing = true);
        let classes = self.herd.runner.offers();
        serde_json::to_vec(&Offer { url: self.herd.url.clone(), classes }).ok()
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        Box::pin(async move {
            let shares = self.herd.take_office().await.and_then(|()| self.share_out(members));
            shares.map_err(|refusal| refusal.to_string())
        })
    }

    fn assigned(&self, share: &Share, generation: i32) {
        let announcement = serde_json::from_slice::<Announcement>(&share.user_data);
        self.herd.view.send_modify(|view| {
            (view.generation, view.is_rebalancing) = (generation, false);
            view.rebalances += 1;
            let Ok(Announcement { leader, instance, workers }) = announcement else {
                view.leader = Leader::Unknown;
                return;
            };
            if view.workers != workers {
                tracing::info!(generation, leader, ?workers, "the group of workers has changed");
            }
            view.workers = workers;
            if instance != self.instance {
                view.leader = Leader::At(leader);
            }
        });
    }
}

impl Protocol {
    pub(super) fn new(herd: Arc<Herd>, delay: Duration) -> Protocol {
        Protocol {
            instance: herd.host.chance.below("worker instance", u64::MAX),
            herd,
            delay,
            awaited: Mutex::default(),
        }
    }

    fn share_out(&self, members: &[Subscriber]) -> Outcome<BTreeMap<String, Share>> {
        let (mut urls, mut candidates, mut holders) = (Vec::new(), Vec::new(), BTreeMap::new());
        for member in members {
            let offer = serde_json::from_slice(&member.user_data);
            let Offer { url, classes } = offer.failed_to(format!("read the data of member {}", member.member))?;
            let owned = jobs_of(&member.owned);
            holders.extend(owned.iter().map(|job| (job.clone(), url.clone())));
            candidates.push(Candidate { owned, generation: member.generation, classes });
            urls.push(url);
        }
        let workers: BTreeSet<String> = urls.iter().map(|url| worker_id(url).to_owned()).collect_tree();
        if workers.len() < urls.len() {
            tracing::error!(
                ?urls,
                "workers share a URL and cannot reach each other; set rest.advertised.host.name in each"
            );
        }
        let jobs = self.herd.jobs_with_classes();
        let (waiting, waiting_until) = self.waiting_jobs(&workers);
        let mut placeable = jobs.clone();
        placeable.retain(|job, _| holders.contains_key(job) || !waiting.contains(job));
        let assignment = assign(&candidates, &placeable);
        let announcement = Announcement { leader: self.herd.url.clone(), instance: self.instance, workers };
        let user_data = serde_json::to_vec(&announcement).failed_to("write the assignment")?;
        let mut shares = BTreeMap::new();
        for ((member, url), share) in members.iter().zip(urls).zip(assignment.shares) {
            shares.insert(
                member.member.clone(),
                Share { partitions: partitions_of(&share), user_data: user_data.clone() },
            );
            holders.extend(share.into_iter().map(|job| (job, url.clone())));
        }
        let due =
            if assignment.is_balanced { waiting_until } else { Some(self.herd.host.clock.monotonic() + MOVE_PAUSE) };
        self.herd.view.send_modify(|view| view.leader = Leader::This(Arc::new(Plan { jobs, holders, due })));
        Ok(shares)
    }

    /// Returns the jobs that wait for a lost worker, and when the first wait ends (`scheduled.rebalance.max.delay.ms`).
    fn waiting_jobs(&self, workers: &BTreeSet<String>) -> (BTreeSet<Job>, Option<Monotonic>) {
        let (now, mut awaited) = (self.herd.host.clock.monotonic(), self.awaited.lock());
        for lost in self.herd.view.borrow().workers.difference(workers) {
            if !self.delay.is_zero() {
                tracing::warn!(worker = lost, delay = ?self.delay, "the tasks of a lost worker wait for scheduled.rebalance.max.delay.ms");
            }
            awaited.entry(lost.clone()).or_insert(now + self.delay);
        }
        awaited.retain(|worker, until| now < *until && !workers.contains(worker));
        let statuses = self.herd.statuses.image();
        let waiting = statuses.jobs.iter().filter(|(_, status)| awaited.contains_key(&status.worker_id));
        (waiting.map(|(job, _)| job.clone()).collect_tree(), awaited.values().min().copied())
    }
}

pub(super) fn jobs_of(partitions: &Partitions) -> BTreeSet<Job> {
    partitions
        .iter()
        .map(|place| Job { connector: place.topic.clone(), task: place.partition.try_into().ok() })
        .collect_tree()
}

fn partitions_of(jobs: &BTreeSet<Job>) -> Partitions {
    jobs.iter().map(|job| TopicPartition::new(&job.connector, job.task.map_or(-1, u32::cast_signed))).collect_tree()
}
