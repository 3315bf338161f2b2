//! The restores that this console has started. They go on after their request, with the client of their user.

use crate::visit::Problem;
use ottla_backup::restore::{Event, Restore};
use ottla_host::Host;
use parking_lot::Mutex;
use std::sync::Arc;

/// The notes of one restore that are kept.
const NOTES_MAX: usize = 100;

/// The last restore of a cluster. Only one runs at a time, which bounds its memory.
#[derive(Default)]
pub(super) struct LastRestore(pub(super) Mutex<Option<Course>>);

#[derive(Clone, Default)]
pub(super) struct Course {
    pub(super) topic: String,
    pub(super) done_bytes: u64,
    pub(super) total_bytes: u64,
    pub(super) notes: Vec<String>,
    /// None while it runs.
    pub(super) outcome: Option<Result<(), String>>,
}

impl LastRestore {
    pub(super) fn start(self: Arc<Self>, host: &Host, topic: &str, restore: Restore) -> Result<(), Problem> {
        let mut last = self.0.lock();
        if let Some(other) = last.as_ref().filter(|course| course.outcome.is_none()) {
            return Err(Problem::bad(format!(
                "This console still restores {}. Wait for that, or use ottla restore.",
                other.topic
            )));
        }
        let total_bytes = restore.outline().topics.iter().map(|topic| topic.bytes).sum();
        *last =
            Some(Course { topic: topic.to_owned(), total_bytes, notes: restore.notes.clone(), ..Course::default() });
        drop(last);
        let work = async move {
            let outcome = restore.run(&|event| self.0.lock().get_or_insert_default().take_in(event)).await;
            self.0.lock().get_or_insert_default().outcome = Some(outcome.map_err(|error| error.to_string()));
        };
        host.tasks.spawn("restore", Box::pin(work));
        Ok(())
    }
}

impl Course {
    fn take_in(&mut self, event: Event) {
        match event {
            Event::Progress { done, .. } => self.done_bytes = done,
            Event::Note(sentence) => {
                self.notes.truncate(NOTES_MAX - 1);
                self.notes.push(sentence);
            }
        }
    }
}
