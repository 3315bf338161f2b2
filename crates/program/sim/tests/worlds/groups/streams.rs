//! A thread of a Kafka Streams application. It begins in the classic protocol, and restarts as a member of a streams group.
//! The task of each partition has state.

use super::classic::Classic;
use super::member::{CHANGELOG, Fate, GROUP, Member, REBALANCE_MS, SESSION_MS, TOPIC, Trouble};
use ottla_coordinator::group::streams::{Beat, Heartbeat, Progress, Role, TaskId, Tasks, Topology, TopologyValue};
use ottla_coordinator::group::{Answer, Command, Fault};
use ottla_messages::records::group::Subtopology;
use ottla_messages::records::group::streams_group_topology::TopicInfo;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const SHORT: Duration = Duration::from_secs(3);
/// Records in each changelog partition.
const CHANGELOG_END: i64 = 100_000;

/// Runs a member that changes its protocol after `classic_for`.
pub(super) async fn migrate(member: Member, partitions: i32, classic_for: Duration) {
    let sim = member.sim.clone();
    let mut classic = Classic::new(member, partitions);
    tokio::select! {
        biased;
        () = sim.sleep(classic_for) => {}
        () = classic.run() => {}
    }
    Thread::new(classic.member).run().await;
}

struct Thread {
    member: Member,
    id: Arc<str>,
    epoch: i32,
    /// The tasks that the coordinator gives it.
    wanted: Tasks,
    /// The tasks that the coordinator knows it to run; None after an error.
    reported: Option<Tasks>,
    /// How far it has restored its standby and warm-up tasks.
    restored: BTreeMap<TaskId, i64>,
}

fn topology() -> Arc<Topology> {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec![TOPIC.into()],
        state_changelog_topics: vec![TopicInfo { name: CHANGELOG.into(), ..TopicInfo::default() }],
        ..Subtopology::default()
    };
    Arc::new(Topology::validated(TopologyValue { epoch: 0, subtopologies: vec![subtopology] }).unwrap())
}

impl Thread {
    fn new(member: Member) -> Thread {
        Thread {
            member,
            id: Arc::default(),
            epoch: 0,
            wanted: Tasks::default(),
            reported: None,
            restored: BTreeMap::new(),
        }
    }

    async fn run(mut self) {
        self.begin();
        loop {
            self.member.pause(900).await;
            match self.member.fate() {
                Fate::Works => {}
                Fate::Sleeps => self.member.pause(3 * SESSION_MS as u64).await,
                fate @ (Fate::Vanishes | Fate::Leaves) => {
                    if fate == Fate::Leaves {
                        self.epoch = if self.is_static() { -2 } else { -1 };
                        // If it was not heard, the session ends.
                        let _ = self.beat().await;
                    }
                    self.begin();
                    self.member.pause(5_000).await;
                }
            }
            self.turn().await;
        }
    }

    fn is_static(&self) -> bool {
        self.member.number == 2
    }

    /// A new thread under a new id.
    fn begin(&mut self) {
        self.member.life += 1;
        self.id = format!("thread-{}-{}", self.member.number, self.member.life).into();
        self.lose();
    }

    /// Gives up all tasks, and joins anew.
    fn lose(&mut self) {
        self.member.disown_all();
        (self.epoch, self.wanted, self.reported) = (0, Tasks::default(), None);
    }

    async fn turn(&mut self) {
        self.member.handle();
        self.restore();
        let (id, epoch) = (Arc::clone(&self.id), self.epoch);
        match self.member.commit(&id, epoch).await {
            Ok(()) | Err(Trouble::Again | Trouble::Refused(Fault::StaleEpoch { .. })) => {}
            Err(Trouble::Refused(_)) => return self.lose(),
        }
        match self.beat().await {
            Ok(beat) => self.take(beat),
            Err(Trouble::Again) => self.reported = None,
            Err(Trouble::Refused(fault)) => {
                if matches!(fault, Fault::ClassicMembersRemain { .. }) {
                    self.member.sim.meet("wait for classic members");
                }
                return self.lose();
            }
        }
        let active: BTreeSet<i32> = self.wanted.of(Role::Active).iter().map(|task| task.partition).collect();
        // Offsets that could not be fetched are tried again in the next turn.
        let _ = self.member.own(&active).await;
    }

    fn take(&mut self, beat: Beat) {
        self.epoch = beat.epoch;
        let Some(tasks) = beat.assignment else { return };
        if !self.wanted.of(Role::Warmup).is_disjoint(tasks.of(Role::Active)) {
            self.member.sim.meet("finished warm-up");
        }
        self.wanted = tasks;
    }

    fn restore(&mut self) {
        self.restored.retain(|task, _| self.wanted.role(task).is_some_and(|role| role != Role::Active));
        for (_, task) in self.wanted.iter().filter(|(role, _)| *role != Role::Active) {
            let offset = self.restored.entry(task.clone()).or_default();
            *offset = CHANGELOG_END.min(*offset + self.member.random.below(80_000) as i64);
        }
    }

    /// Reports only what has changed, as Java does. Members 0 and 1 are threads of one process.
    async fn beat(&mut self) -> Result<Beat, Trouble> {
        let joins = self.epoch == 0;
        let ends = self.restored.keys().map(|task| (task.clone(), CHANGELOG_END)).collect();
        let heartbeat = Heartbeat {
            group: GROUP.into(),
            member: Arc::clone(&self.id),
            epoch: self.epoch,
            instance: self.is_static().then(|| "instance".into()),
            rebalance_ms: joins.then_some(REBALANCE_MS),
            topology: joins.then(topology),
            owned: (joins || self.reported.as_ref() != Some(&self.wanted)).then(|| self.wanted.clone()),
            process: joins.then(|| self.member.number.max(1).to_string().into()),
            progress: Progress {
                offsets: Some(Arc::new(self.restored.clone())),
                ends: Some(Arc::new(ends)),
                ..Progress::default()
            },
            ..Heartbeat::default()
        };
        self.reported = Some(self.wanted.clone());
        match self.member.ask(Command::Streams(Box::new(heartbeat)), SHORT).await? {
            Answer::Streams(beat) => Ok(*beat),
            other => panic!("{other:?} is no answer to a heartbeat"),
        }
    }
}
