//! Questions of other threads about the rows of running tasks.
//!
//! The newest rows are those of a worker, which answers between two runs, so that nothing is locked while it works. Committed rows
//! are read beside it.

mod local;

pub use local::{LocalRows, LocalStore};

use super::engine::Engine;
use super::group::Hosts;
use super::topics::TaskId;
use crate::stores::{Bases, Row, Store, StoreSpec};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use tokio::sync::Notify;

/// Questions that may wait for a worker.
const QUESTIONS_MAX: usize = 1000;
/// Workers of a process.
pub(super) const WORKERS_MAX: usize = 256;

/// Rows by their keys.
pub(crate) type Rows = Vec<(Vec<u8>, Row)>;
/// Reads rows of one store of one task.
pub(crate) type Reading = Arc<dyn Fn(&Store) -> Rows + Send + Sync>;
type Question = Box<dyn FnOnce(&Engine) + Send>;

/// Why the rows of a store cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The topology has no such store.
    #[error("there is no store {store}. The topology has: {known}")]
    NoStore {
        /// The name that was asked for.
        store: String,
        /// The stores that there are.
        known: String,
    },
    /// Tasks are on their way to this instance, or away from it.
    #[error("the state of this instance is being restored, or it stops: try again")]
    Moving,
    /// Too many questions wait.
    #[error("{QUESTIONS_MAX} questions wait for a worker already: try again")]
    Busy,
    /// A row does not have the format of the types.
    #[error(transparent)]
    Data(#[from] ottla_client::DataError),
}

/// The questions that wait for one worker. None while it has no tasks that could answer.
#[derive(Default)]
pub(super) struct Inbox {
    /// It is held to add or take questions, and no other lock is taken under it.
    waiting: Mutex<Option<Vec<Question>>>,
    bell: Notify,
}

impl Inbox {
    fn is_open(&self) -> bool {
        self.waiting.lock().is_some()
    }

    fn ask(&self, question: Question) -> Result<(), QueryError> {
        match &mut *self.waiting.lock() {
            None => return Err(QueryError::Moving),
            Some(waiting) if waiting.len() >= QUESTIONS_MAX => return Err(QueryError::Busy),
            Some(waiting) => waiting.push(question),
        }
        self.ring();
        Ok(())
    }

    /// Ends the worker's wait for records.
    pub(super) fn ring(&self) {
        self.bell.notify_one();
    }

    /// Waits for a question, or for the stop.
    pub(super) async fn rung(&self) {
        self.bell.notified().await;
    }

    pub(super) fn has_questions(&self) -> bool {
        self.waiting.lock().as_ref().is_some_and(|waiting| !waiting.is_empty())
    }

    /// Takes questions from now on.
    pub(super) fn open(&self) {
        self.waiting.lock().get_or_insert_default();
    }

    /// Refuses questions from now on, and those that wait.
    pub(super) fn close(&self) {
        self.waiting.lock().take();
    }

    pub(super) fn answer(&self, engine: &Engine) {
        let waiting = self.waiting.lock().as_mut().map(std::mem::take);
        waiting.into_iter().flatten().for_each(|question| question(engine));
    }
}

/// A store whose committed rows can be read.
#[derive(Clone)]
pub(super) struct Published {
    pub(super) spec: StoreSpec,
    pub(super) topic: String,
    pub(super) bases: Bases,
}

/// The committed rows of the stores of running tasks. The lock is held to look one up, not to read it.
#[derive(Default)]
pub(super) struct Shelves(Mutex<BTreeMap<(TaskId, String), Published>>);

impl Shelves {
    pub(super) fn put(&self, task: TaskId, store: Published) {
        self.0.lock().insert((task, store.spec.name.clone()), store);
    }

    pub(super) fn remove(&self, task: TaskId) {
        self.0.lock().retain(|(known, _), _| *known != task);
    }

    fn of(&self, name: &str) -> Vec<Published> {
        let stores = self.0.lock();
        stores.iter().filter(|((_, known), _)| known == name).map(|(_, store)| store.clone()).collect()
    }

    /// Returns all stores with their partitions.
    pub(super) fn all(&self) -> Vec<(i32, Published)> {
        self.0.lock().iter().map(|((task, _), store)| (task.partition, store.clone())).collect()
    }

    fn read(&self, name: &str, reading: &Reading) -> Rows {
        let stores = self.of(name).into_iter();
        stores.flat_map(|Published { spec, topic, bases }| reading(&Store::new(spec, topic, None, bases))).collect()
    }
}

/// Reads the stores of all tasks of this process.
pub(crate) struct Queries {
    /// By the numbers of workers. Those without a worker are closed.
    pub(super) inboxes: Vec<Inbox>,
    pub(super) shelves: Arc<Shelves>,
    /// Rows of tasks that this process follows.
    pub(super) copies: Arc<Shelves>,
    hosts: Arc<Hosts>,
    process: String,
}

impl Queries {
    pub(super) fn new(hosts: Arc<Hosts>, process: String) -> Queries {
        let inboxes = std::iter::repeat_with(Inbox::default).take(WORKERS_MAX).collect();
        Queries { inboxes, shelves: Arc::default(), copies: Arc::default(), hosts, process }
    }

    /// Returns the newest rows, in the order of their keys.
    pub(crate) fn newest(&self, store: &str, reading: &Reading) -> Result<Rows, QueryError> {
        // A question to some of the workers would wait there although nobody wants its answer. The tasks of a worker that has ended
        // are nowhere until the group has shared them out.
        let open: Vec<&Inbox> = self.inboxes.iter().filter(|inbox| inbox.is_open()).collect();
        if open.is_empty() || open.len() != self.hosts.members(&self.process) {
            return Err(QueryError::Moving);
        }
        let (sender, receiver) = mpsc::channel();
        for inbox in &open {
            let (store, reading, sender) = (store.to_owned(), reading.clone(), sender.clone());
            inbox.ask(Box::new(move |engine| {
                let rows: Rows = engine.stores(&store).flat_map(|store| reading(store)).collect();
                // Whoever has asked may have gone.
                drop(sender.send(rows));
            }))?;
        }
        drop(sender);
        let mut rows = Vec::new();
        for _ in &open {
            // A worker that gives up its tasks drops the question.
            rows.extend(receiver.recv().map_err(|_| QueryError::Moving)?);
        }
        Ok(sorted(rows))
    }

    /// Returns rows as of the last commit, in the order of their keys.
    pub(crate) fn committed(&self, store: &str, reading: &Reading) -> Rows {
        sorted(self.shelves.read(store, reading))
    }

    /// Returns rows in the order of their keys, also of tasks that other instances run, as far as this one follows them. While tasks
    /// move, all rows are as of the last commit.
    pub(crate) fn stale(&self, store: &str, reading: &Reading) -> Result<Rows, QueryError> {
        let mut rows = match self.newest(store, reading) {
            Err(QueryError::Moving) => self.shelves.read(store, reading),
            newest => newest?,
        };
        rows.extend(self.copies.read(store, reading));
        Ok(sorted(rows))
    }
}

/// Each worker has all rows of a global table. Of rows with one key, the first stays.
fn sorted(mut rows: Rows) -> Rows {
    rows.sort_by(|(one, _), (other, _)| one.cmp(other));
    rows.dedup_by(|(one, _), (other, _)| one == other);
    rows
}

#[cfg(test)]
mod tests {
    use super::{Queries, QueryError, Reading};
    use std::sync::Arc;

    #[test]
    fn no_worker_keeps_a_question_that_another_one_refuses() {
        let queries = Queries::new(Arc::default(), String::new());
        queries.inboxes[0].open();
        let reading: Reading = Arc::new(|_| Vec::new());
        assert!(matches!(queries.newest("counts", &reading), Err(QueryError::Moving)));
        assert_eq!(queries.inboxes[0].waiting.lock().as_ref().map(Vec::len), Some(0));
    }
}
