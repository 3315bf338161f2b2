//! State that is built from all records of a topic, in their order, and then kept up to date.

use crate::admin::{At, LogOffsets};
use crate::client::Client;
use crate::cluster::RequestError;
use crate::consume::{Batch, ConsumeError, Consumer, DataLoss, LossKind, Start, StartError, TopicProgress};
use crate::partition::TopicPartition;
use ottla_host::BoxFuture;
use ottla_host::tasks::TaskHandle;
use ottla_wire::ErrorCode;
use std::sync::Arc;
use tokio::sync::watch;

/// State that follows a topic. One task makes all calls.
pub trait Replay: Send + Sync + 'static {
    /// Applies the next committed records of a partition.
    fn apply(&self, batch: &Batch);

    /// Drops the state of a partition, because its log has lost records that were applied. The partition is applied again from
    /// its start.
    fn reset(&self, partition: i32);

    /// Takes in that a partition was truncated or created again. By default, this calls [`Replay::reset`].
    fn lost(&self, loss: &DataLoss) {
        self.reset(loss.place.partition);
    }
}

/// Why a table or other state does not follow its topic.
#[derive(Clone, thiserror::Error)]
pub enum TableError {
    /// A setting of the client rules it out.
    #[error("{0}")]
    Start(Arc<StartError>),
    /// The topic cannot be read.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// Brokers do not say where the topic ends.
    #[error(transparent)]
    Request(#[from] RequestError),
}

impl From<StartError> for TableError {
    fn from(error: StartError) -> TableError {
        TableError::Start(Arc::new(error))
    }
}

/// Keeps state up to date until it is dropped.
pub struct Following {
    client: Client,
    topic: String,
    progress: watch::Receiver<Progress>,
    task: Arc<dyn TaskHandle>,
}

#[derive(Default)]
struct Progress {
    applied: TopicProgress,
    /// The number of losses so far. An end from before a loss may never be reached.
    losses: u64,
    failure: Option<ConsumeError>,
}

impl Client {
    /// Applies the committed records of a topic to `state`, from its start and in the background.
    /// [`Following::catch_up`] waits for them.
    ///
    /// # Errors
    /// A setting of the client is wrong.
    pub async fn follow(&self, topic: &str, state: Arc<dyn Replay>) -> Result<Following, TableError> {
        let reader = self.reader().topics([topic]).start_at(Start::Earliest).set("isolation.level", "read_committed");
        let (reader, (sender, progress)) = (reader.start().await?, watch::channel(Progress::default()));
        let task = self.cluster().host().tasks.spawn("follow topic", replay(reader, state, sender));
        Ok(Following { client: self.clone(), topic: topic.to_owned(), progress, task })
    }
}

impl Following {
    /// Waits until all records written before this call are applied. It also waits for the end of open transactions, because
    /// committed records may lie behind them.
    ///
    /// # Errors
    /// The topic does not exist or cannot be read.
    pub async fn catch_up(&self) -> Result<(), TableError> {
        self.reach_ends(|high_watermarks| high_watermarks).await
    }

    /// Waits for the ends of all partitions. `select` chooses the kind of end.
    pub(crate) fn reach_ends(&self, select: fn(LogOffsets) -> LogOffsets) -> BoxFuture<'_, Result<(), TableError>> {
        Box::pin(async move {
            let cluster = self.client.cluster();
            loop {
                let losses = self.progress.borrow().losses;
                let metadata = cluster.topics(&[&self.topic], cluster.deadline()).await?;
                let count = metadata.topic(&self.topic).map_or(0, |topic| topic.partitions.len());
                let partitions = (0..).take(count).map(|index| TopicPartition::new(&*self.topic, index));
                let ends = ends(&self.client, select(LogOffsets::of(partitions, At::Latest))).await?;
                // The offsets that were applied count only once the leaders that have named the ends continue them.
                let version = cluster.metadata().version;
                let is_reached = |applied: &TopicProgress, (place, end): &(TopicPartition, i64)| {
                    applied.settled.contains(&place.partition) && applied.reached.get(&place.partition) >= Some(end)
                };
                let is_whole = |it: &TopicProgress| it.version >= version && ends.iter().all(|end| is_reached(it, end));
                self.until(|progress| progress.losses != losses || is_whole(&progress.applied)).await?;
                if self.progress.borrow().losses == losses {
                    return Ok(());
                }
            }
        })
    }

    /// Waits until all records of a partition before `offset` are applied.
    ///
    /// # Errors
    /// The topic cannot be read any more.
    pub async fn reach(&self, partition: i32, offset: i64) -> Result<(), TableError> {
        self.until(|progress| progress.applied.reached.get(&partition) >= Some(&offset)).await
    }

    /// Returns the offset before which all records of a partition are applied; None before its start is known.
    #[must_use]
    pub fn position(&self, partition: i32) -> Option<i64> {
        self.progress.borrow().applied.reached.get(&partition).copied()
    }

    /// Returns whether the brokers have repeatedly reported that the topic does not exist. The state stays as it is meanwhile.
    #[must_use]
    pub fn is_topic_missing(&self) -> bool {
        self.client.cluster().metadata().errors.get(&*self.topic) == Some(&ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
    }

    /// Waits until the topic cannot be read any more, and returns the reason.
    pub async fn failed(&self) -> TableError {
        self.until(|_| false).await.expect_err("only a failure ends this wait")
    }

    async fn until(&self, is_done: impl Fn(&Progress) -> bool) -> Result<(), TableError> {
        let mut receiver = self.progress.clone();
        let progress = receiver.wait_for(|progress| progress.failure.is_some() || is_done(progress)).await;
        let failure = progress.map_or(Some(ConsumeError::Closed), |progress| progress.failure.clone());
        failure.map_or(Ok(()), |error| Err(error.into()))
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Consumer {
    /// Passes records of the assigned partitions to `apply` until all that were written before this call have passed. This is
    /// [`Following::catch_up`] for state that must stay on the caller's thread. [`Consumer::take_losses`] has the losses.
    ///
    /// # Errors
    /// A partition cannot be read, or `apply` fails.
    pub async fn read_to_end<E>(&mut self, mut apply: impl FnMut(&Batch) -> Result<(), E>) -> Result<(), E>
    where
        E: From<ConsumeError> + From<RequestError>,
    {
        let mut passes = 0;
        loop {
            let losses = self.loss_count();
            for (place, end) in ends(&self.client, LogOffsets::of(self.assignment(), At::Latest)).await? {
                while !self.is_over()
                    && self.loss_count() == losses
                    && self.position(&place).is_none_or(|position| position.offset < end)
                {
                    if let Some(batch) = self.next_move(&mut passes).await? {
                        apply(batch)?;
                    }
                }
            }
            if self.loss_count() == losses {
                return Ok(());
            }
        }
    }
}

/// The topic is often new, and the broker that is asked for its leaders may not have learnt of it yet.
async fn ends(client: &Client, wanted: LogOffsets) -> Result<Vec<(TopicPartition, i64)>, RequestError> {
    let cluster = client.cluster();
    let deadline = cluster.answer_until(cluster.deadline());
    let mut failures = 0;
    loop {
        let found = client.admin().describe(wanted.clone().checked()).await?;
        let ends: Result<_, RequestError> =
            found.into_iter().map(|(place, end)| Ok((place, end?.map_or(0, |end| end.offset)))).collect();
        match ends {
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                failures += 1;
                cluster.wait_to_retry(failures, deadline, error).await?;
            }
            ends => return ends,
        }
    }
}

/// Applies records until the topic cannot be read. Progress is published after the state has changed.
fn replay(mut reader: Consumer, state: Arc<dyn Replay>, progress: watch::Sender<Progress>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut passes, mut losses) = (0, 0);
        let error = loop {
            let mut batch = match reader.next_move(&mut passes).await {
                Ok(batch) => batch.cloned(),
                Err(error) => break error,
            };
            for loss in reader.take_losses().into_iter().filter(|loss| loss.kind != LossKind::Skipped) {
                // A lost record may have replaced an earlier one, so only the whole log gives the state.
                reader.seek(&loss.place, Start::Earliest);
                batch.take_if(|batch| *batch.place() == loss.place);
                losses += 1;
                progress.send_modify(|progress| *progress = Progress { losses, ..Progress::default() });
                state.lost(&loss);
            }
            if let Some(batch) = &batch {
                state.apply(batch);
            }
            progress.send_modify(|progress| progress.applied = reader.topic_progress());
        };
        if !matches!(error, ConsumeError::Closed) {
            tracing::warn!(%error, "a topic is not followed any more");
        }
        progress.send_modify(|progress| progress.failure = Some(error));
    })
}
