//! The task of a membership: asks the coordinator what the machine wants to know, whatever the owner is busy with.
//!
//! It has a connection of its own, because the coordinator holds back the answer to a join, and a connection is answered in
//! order. When the owner has shown no progress for `max.poll.interval.ms`, the member leaves the group, and it joins again once
//! the owner goes on.

use super::desk::Desk;
use super::kind::is_classic;
use super::requests::{Asker, Told, named};
use super::{
    Answer, Assignor, CONSUMERS, Classic, Closing, Consumer, Effect, Identity, Request, StreamsMember, Subscriber,
    Topics, assignments,
};
use crate::cluster::{Cluster, Metadata, RequestError, Route, within};
use crate::connection::{CallError, Connection};
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use ottla_wire::error::ErrorCode;
use ottla_wire::{DecodeError, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// How much longer than a rebalance the answer to a join may take.
const JOINED_WITHIN: Duration = Duration::from_secs(5);
/// Time within which topics of an assignment or of other members have to be known.
const TOPICS_WITHIN: Duration = Duration::from_secs(5);
/// Time for a request by which a member leaves.
const LEFT_WITHIN: Duration = Duration::from_secs(5);
/// Time for which a member that closes waits for the answer to its first heartbeat.
const JOIN_GRACE: Duration = Duration::from_secs(1);

/// How a member takes part; each field is the consumer setting of nearly the same name.
#[derive(Clone)]
pub(crate) struct MemberSettings {
    pub(crate) group: String,
    pub(crate) instance: Option<String>,
    pub(crate) rack: Option<String>,
    pub(crate) protocol: Protocol,
    pub(crate) remote_assignor: Option<String>,
    pub(crate) session_timeout: Duration,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) poll_interval: Duration,
    pub(crate) assignors: Vec<Arc<dyn Assignor>>,
    /// Makes the heartbeats those of a streams group.
    pub(crate) streams: Option<Arc<dyn StreamsMember>>,
}

impl MemberSettings {
    pub(super) fn protocol_type(&self) -> &str {
        self.assignors.first().map_or(CONSUMERS, |assignor| assignor.protocol_type())
    }

    pub(super) fn is_raw(&self) -> bool {
        self.assignors.iter().any(|assignor| assignor.is_raw())
    }
}

/// `group.protocol`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Protocol {
    /// Members assign.
    Classic,
    /// The broker assigns (KIP-848).
    Consumer,
    /// The broker assigns, if it can and if the group is of that kind.
    Newest,
}

/// Why a membership is over.
#[derive(Clone, Debug, thiserror::Error)]
pub enum MemberError {
    /// The coordinator refuses the member.
    #[error("group {group} refuses this member: {} ({code})", code.text())]
    Refused {
        /// `group.id`.
        group: String,
        /// Its reason.
        code: ErrorCode,
    },
    /// The assignor of this member cannot share out the partitions.
    #[error("group {group} gets no assignment: {reason}")]
    Unassigned {
        /// `group.id`.
        group: String,
        /// What the assignor says.
        reason: String,
    },
    /// Another member's subscription or the assignment cannot be read.
    #[error("a message of another member of the group cannot be read: {0}")]
    Foreign(DecodeError),
    /// The coordinator cannot be asked.
    #[error(transparent)]
    Request(#[from] RequestError),
}

enum Machine {
    Classic(Classic),
    Consumer(Consumer),
}

/// A membership.
pub(crate) struct Member {
    settings: MemberSettings,
    topics: Vec<String>,
    /// Whether the owner has said what it reads. The member joins then.
    is_subscribed: bool,
    /// The id in a KIP-848 group.
    id: String,
    machine: Machine,
    /// Whether a group or broker that does not know KIP-848 makes this a classic member.
    may_fall_back: bool,
    begun: Monotonic,
    /// When the coordinator last responded.
    contact: Monotonic,
    cluster: Arc<Cluster>,
    connection: Option<Connection>,
    failures: u32,
    reason: Option<String>,
    /// The last assignment, as long as metadata does not know each of its topics.
    unnamed: Option<Vec<(Uuid, Vec<i32>)>>,
    desk: Arc<Desk>,
}

impl Member {
    pub(crate) fn new(cluster: Arc<Cluster>, settings: MemberSettings, desk: Arc<Desk>) -> Member {
        let mut bytes = [0; 16];
        cluster.host().chance.fill("member id", &mut bytes);
        let id = Uuid::from_chance(bytes).to_string();
        let machine = match settings.protocol {
            Protocol::Classic => classic(&settings),
            Protocol::Consumer | Protocol::Newest => Machine::Consumer(Consumer::new(id.clone())),
        };
        let (may_fall_back, begun) = (settings.protocol == Protocol::Newest, cluster.now());
        let (connection, failures, reason) = (None, 0, None);
        let (topics, is_subscribed) = (Vec::new(), false);
        Member {
            settings,
            topics,
            is_subscribed,
            id,
            machine,
            may_fall_back,
            begun,
            contact: begun,
            cluster,
            connection,
            failures,
            reason,
            unnamed: None,
            desk,
        }
    }

    /// Takes part until the owner ends it or the coordinator wants this member no more.
    pub(crate) fn run(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Err(error) = self.take_part().await {
                self.desk.fail(error);
            }
            let closing = self.desk.closing().unwrap_or_default();
            self.leave(closing).await;
            self.desk.end();
        })
    }

    async fn take_part(&mut self) -> Result<(), MemberError> {
        while self.desk.closing().is_none() {
            let (orders, progress) = self.desk.orders();
            if orders.applied {
                self.applied();
            }
            if let Some(topics) = orders.topics {
                self.subscribe(topics);
            }
            if let Some(reason) = orders.rejoin {
                self.reason = Some(reason);
                self.rejoin();
            }
            let now = self.cluster.now();
            let late = progress.map(|since| since + self.settings.poll_interval);
            let is_late = late.is_some_and(|late| late <= now);
            if is_late && self.is_member() {
                self.give_way().await;
                continue;
            }
            if is_late {
                self.desk.miss_owner(progress);
            }
            let late = late.filter(|_| !is_late);
            let due = self.due().filter(|_| self.is_subscribed && !is_late).map(|due| self.begun + due);
            if due.is_some_and(|due| due <= now) {
                if self.choose_protocol().await {
                    self.turn().await?;
                }
                continue;
            }
            let until = due.into_iter().chain(late).min().unwrap_or(Monotonic(u64::MAX));
            within(self.cluster.host(), until, self.desk.member.notified()).await;
        }
        Ok(())
    }

    /// Before the first join, takes the protocol that the group has. Returns false if that is not known yet.
    async fn choose_protocol(&mut self) -> bool {
        if !self.may_fall_back {
            return true;
        }
        let found = tokio::select! {
            biased;
            found = is_classic(&self.cluster, &self.settings.group) => found,
            () = closed(&self.desk) => return false,
        };
        match found {
            Ok(true) => self.fall_back(),
            Ok(false) => {}
            Err(_) => self.pause().await,
        }
        found.is_ok()
    }

    /// Asks what is due and takes the answer in.
    async fn turn(&mut self) -> Result<(), MemberError> {
        let request = self.request();
        let answer = match &request {
            Request::Assign { protocol, members, .. } => Some(self.share_out(protocol, members).await?),
            request => self.ask(request).await?,
        };
        let Some(mut answer) = answer else { return Ok(()) };
        if let Answer::Refused { error, .. } = &answer
            && error.retriable()
        {
            self.pause().await;
            if self.lease_end() <= self.cluster.now() {
                answer = Answer::Refused { error: ErrorCode::ILLEGAL_GENERATION, member: String::new() };
            }
        } else {
            (self.failures, self.contact) = (0, self.cluster.now());
        }
        let has_joined = matches!(answer, Answer::Joined { .. } | Answer::Heartbeat { .. });
        let now = self.cluster.now().since(self.begun);
        let mut effects = Vec::new();
        let stepped = match &mut self.machine {
            Machine::Classic(classic) => classic.step(now, answer, &mut effects),
            Machine::Consumer(consumer) => consumer.step(now, answer, &mut effects),
        };
        self.tell(effects);
        match stepped {
            Ok(()) => self.may_fall_back &= !has_joined,
            Err(code) if self.may_fall_back && is_other_kind(code) => self.fall_back(),
            Err(code) => return Err(MemberError::Refused { group: self.settings.group.clone(), code }),
        }
        Ok(())
    }

    /// Returns when a member without contact to its coordinator must stop its work, because other members get it. Consumers
    /// read on, as in Kafka: the coordinator refuses their commits.
    fn lease_end(&self) -> Monotonic {
        let has_lease = self.settings.protocol_type() != CONSUMERS && self.identity().generation >= 0;
        if has_lease { self.contact + self.settings.session_timeout } else { Monotonic(u64::MAX) }
    }

    /// Asks the coordinator. A connection that breaks is an answer like "look elsewhere". None if the owner ends it.
    async fn ask(&mut self, request: &Request) -> Result<Option<Answer>, MemberError> {
        let elsewhere = Answer::Refused { error: ErrorCode::COORDINATOR_NOT_AVAILABLE, member: String::new() };
        let patience = match request {
            Request::Join { .. } | Request::Sync { .. } => self.settings.poll_interval + JOINED_WITHIN,
            _ => self.cluster.answer_until(self.lease_end()).since(self.cluster.now()),
        };
        let asker = Asker {
            settings: &self.settings,
            topics: &self.topics,
            metadata: self.cluster.metadata(),
            member: &self.id,
            reason: self.reason.as_deref(),
            has_failed: self.failures > 0,
        };
        let given_up = async {
            closed(&self.desk).await;
            // The coordinator may have added the member already, which can leave only when it has learned of that.
            if matches!(request, Request::Heartbeat { epoch: 0, .. }) {
                self.cluster.sleep(JOIN_GRACE).await;
            }
        };
        let told = tokio::select! {
            biased;
            told = exchange(&self.cluster, &mut self.connection, &asker, request, patience) => told,
            // The coordinator may hold the answer for long. Its connection goes, so that a farewell does not wait behind it.
            () = given_up => return Ok(None),
        };
        let told = match told {
            Ok(told) => told,
            Err(MemberError::Request(error)) if is_too_old(&error) && self.may_fall_back => {
                self.fall_back();
                return Ok(None);
            }
            Err(MemberError::Request(error)) if error.may_pass() => {
                tracing::debug!(group = self.settings.group, %error, "the coordinator cannot be asked");
                return Ok(Some(elsewhere));
            }
            Err(error) => return Err(error),
        };
        Ok(Some(match told {
            Told::Answer(Answer::Heartbeat { epoch, interval, assignment: None }) => {
                Answer::Heartbeat { epoch, interval, assignment: self.named_by_now() }
            }
            Told::Answer(answer) => answer,
            Told::Heartbeat { epoch, interval, assignment } => {
                let assignment = Some(self.name(assignment).await);
                Answer::Heartbeat { epoch, interval, assignment }
            }
        }))
    }

    /// Names the partitions of an assignment. A topic that is not known yet is looked up, not dropped: if that takes too long,
    /// the others come first, and [`Member::named_by_now`] brings all.
    async fn name(&mut self, assignment: Vec<(Uuid, Vec<i32>)>) -> super::Partitions {
        self.unnamed = None;
        let deadline = self.cluster.now() + TOPICS_WITHIN;
        let mut metadata = self.cluster.metadata();
        loop {
            if let Some(partitions) = named(&metadata, &assignment) {
                return partitions;
            }
            self.cluster.refresh();
            let newer = self.cluster.newer_than(metadata.version);
            match within(self.cluster.host(), deadline, newer).await {
                Some(newer) => metadata = newer,
                None => break,
            }
        }
        let known = assignment.iter().filter(|(id, _)| metadata.topic_of(*id).is_some()).cloned();
        let partitions = named(&metadata, &known.collect::<Vec<_>>()).unwrap_or_default();
        self.unnamed = Some(assignment);
        partitions
    }

    /// Returns the whole assignment once metadata knows the topics that were missing. The coordinator does not repeat it. If such a
    /// topic was deleted, another assignment takes its place.
    fn named_by_now(&mut self) -> Option<super::Partitions> {
        let partitions = named(&self.cluster.metadata(), self.unnamed.as_ref()?);
        match partitions {
            Some(_) => self.unnamed = None,
            None => self.cluster.refresh(),
        }
        partitions
    }

    /// Shares out the partitions, because this member leads.
    async fn share_out(&self, protocol: &str, members: &[Subscriber]) -> Result<Answer, MemberError> {
        let unassigned = |reason| MemberError::Unassigned { group: self.settings.group.clone(), reason };
        let assignor = self.settings.assignors.iter().find(|assignor| assignor.name() == protocol);
        let assignor = assignor.ok_or_else(|| unassigned(format!("this member has no assignor {protocol:?}")))?;
        let names = members.iter().flat_map(|member| &member.topics).map(String::as_str);
        let metadata = look_up(&self.cluster, names, self.cluster.now() + TOPICS_WITHIN).await;
        let shares = assignor.assign(members, &partitions(&metadata, members)).await.map_err(unassigned)?;
        if assignor.is_raw() {
            return Ok(Answer::Shared(
                shares.into_iter().map(|(member, share)| (member, share.user_data)).collect_tree(),
            ));
        }
        assignments(&shares).map(Answer::Shared).map_err(|error| unassigned(error.to_string()))
    }

    /// The owner has shown no progress for too long: leaves, so that others get the partitions.
    async fn give_way(&mut self) {
        // A coordinator that does not hear it ends the session by itself.
        self.leave(Closing::Leave).await;
        let mut effects = Vec::new();
        match &mut self.machine {
            Machine::Classic(classic) => classic.left(&mut effects),
            Machine::Consumer(consumer) => consumer.left(&mut effects),
        }
        self.tell(effects);
    }

    async fn leave(&mut self, closing: Closing) {
        let is_static = self.settings.instance.is_some();
        let request = match &self.machine {
            Machine::Classic(classic) => classic.leave(is_static, closing),
            Machine::Consumer(consumer) => consumer.leave(is_static, closing),
        };
        let Some(request) = request else { return };
        let asker = Asker {
            settings: &self.settings,
            topics: &self.topics,
            metadata: self.cluster.metadata(),
            member: &self.id,
            reason: None,
            has_failed: false,
        };
        let left = exchange(&self.cluster, &mut self.connection, &asker, &request, LEFT_WITHIN).await;
        if let Err(error) = left {
            tracing::info!(group = self.settings.group, %error, "could not leave the group, so that others wait for the end of the session");
        }
    }

    /// Goes on as a classic member. Nothing was read so far.
    fn fall_back(&mut self) {
        tracing::info!(
            group = self.settings.group,
            "the group does not have the protocol of KIP-848: joining as a classic member"
        );
        self.may_fall_back = false;
        self.machine = classic(&self.settings);
    }

    /// Waits a little after a failure; the coordinator is looked for again.
    async fn pause(&mut self) {
        self.connection = None;
        self.cluster.moved(&Route::Group(self.settings.group.clone()));
        self.failures += 1;
        let until = self.cluster.now() + self.cluster.pause_after(self.failures);
        within(self.cluster.host(), until.min(self.lease_end()), closed(&self.desk)).await;
    }

    fn subscribe(&mut self, topics: Vec<String>) {
        let is_first = !std::mem::replace(&mut self.is_subscribed, true);
        self.topics = topics;
        if is_first {
            return;
        }
        let topics = &self.topics;
        let mut effects = Vec::new();
        match &mut self.machine {
            Machine::Classic(classic) => {
                classic.resubscribe(|topic| topics.iter().any(|read| read == topic), &mut effects);
            }
            Machine::Consumer(consumer) => consumer.resubscribe(),
        }
        self.tell(effects);
    }

    fn rejoin(&mut self) {
        let mut effects = Vec::new();
        match &mut self.machine {
            Machine::Classic(classic) => classic.resubscribe(|_| true, &mut effects),
            Machine::Consumer(consumer) => consumer.resubscribe(),
        }
        self.tell(effects);
    }

    fn tell(&self, effects: Vec<Effect>) {
        let is_consumer_group = matches!(self.machine, Machine::Consumer(_));
        self.desk.tell(effects, self.identity(), is_consumer_group);
    }

    fn applied(&mut self) {
        match &mut self.machine {
            Machine::Classic(classic) => classic.applied(),
            Machine::Consumer(consumer) => consumer.applied(),
        }
    }

    fn due(&self) -> Option<Duration> {
        match &self.machine {
            Machine::Classic(classic) => classic.due(),
            Machine::Consumer(consumer) => consumer.due(),
        }
    }

    fn request(&self) -> Request {
        match &self.machine {
            Machine::Classic(classic) => classic.request(),
            Machine::Consumer(consumer) => consumer.request(),
        }
    }

    fn is_member(&self) -> bool {
        match &self.machine {
            Machine::Classic(classic) => classic.is_member(),
            Machine::Consumer(consumer) => consumer.is_member(),
        }
    }

    fn identity(&self) -> Identity {
        match &self.machine {
            Machine::Classic(classic) => classic.identity(),
            Machine::Consumer(consumer) => consumer.identity(),
        }
    }
}

fn classic(settings: &MemberSettings) -> Machine {
    let is_cooperative = settings.assignors.iter().all(|assignor| assignor.is_cooperative());
    Machine::Classic(Classic::new(settings.heartbeat_interval, is_cooperative))
}

/// Sends a request on the member's connection, which is opened if there is none. It goes if there is no answer.
async fn exchange(
    cluster: &Cluster,
    connection: &mut Option<Connection>,
    asker: &Asker<'_>,
    request: &Request,
    patience: Duration,
) -> Result<Told, MemberError> {
    let deadline = cluster.now() + patience;
    let open = match connection.take().filter(Connection::is_open) {
        Some(open) => open,
        None => cluster.open(&Route::Group(asker.settings.group.clone()), deadline).await?,
    };
    let told = asker.ask(&open, request, deadline).await?;
    *connection = Some(open);
    Ok(told)
}

/// Ends when the owner closes the membership.
async fn closed(desk: &Desk) {
    while desk.closing().is_none() {
        desk.member.notified().await;
    }
}

/// Returns metadata that has each topic, or the reason why there is none; what is missing at the deadline stays so.
pub(crate) async fn look_up<'n>(
    cluster: &Arc<Cluster>,
    names: impl Iterator<Item = &'n str> + Clone,
    deadline: Monotonic,
) -> Arc<Metadata> {
    let mut metadata = cluster.metadata();
    let is_known = |metadata: &Metadata| {
        names.clone().all(|name| metadata.topic(name).is_some() || metadata.errors.contains_key(name))
    };
    if is_known(&metadata) {
        return metadata;
    }
    let _watch = cluster.watch_topics(names.clone(), false);
    while !is_known(&metadata) {
        match within(cluster.host(), deadline, cluster.newer_than(metadata.version)).await {
            Some(newer) => metadata = newer,
            None => break,
        }
    }
    metadata
}

/// Whether a coordinator says that the group or the cluster does not have KIP-848.
fn is_other_kind(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::GROUP_ID_NOT_FOUND | ErrorCode::UNSUPPORTED_VERSION | ErrorCode::INCONSISTENT_GROUP_PROTOCOL
    )
}

fn is_too_old(error: &RequestError) -> bool {
    matches!(error, RequestError::NoAnswer(CallError::Unsupported { .. }))
}

fn partitions(metadata: &Metadata, members: &[Subscriber]) -> Topics {
    let mut topics = Topics::new();
    for name in members.iter().flat_map(|member| &member.topics) {
        if let Some(topic) = metadata.topic(name) {
            let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            topics.insert(name.clone(), (0..count).collect());
        }
    }
    topics
}
