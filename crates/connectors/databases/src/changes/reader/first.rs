//! Reads the first snapshot in a task of its own, so that a slow query or a lock does not hold up a poll.

use super::{COPIER_WAIT, POLL_WAIT, start};
use crate::changes::config::Common;
use crate::changes::config::patterns::Patterns;
use crate::changes::database::{Database, Event, Offset, Query, Session, Stream};
use crate::changes::snapshot::{Cut, FirstCopier, FirstProgress, Piece, Request, Rewind, Transaction, Turn};
use crate::changes::view::{Batch, Moment, Taker, View};
use ottla_connector::{Done, Fault, Wait, background, begin_wait, host, sleep};
use ottla_host::Monotonic;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The most memory for the changes that a resumed snapshot takes back.
const REWIND_BYTES_MAX: usize = 256 << 20;
/// A snapshot without progress is reported after this time.
const PATIENCE: Duration = Duration::from_secs(10);
const REPETITION: Duration = Duration::from_secs(60);

/// The reader's side of the first snapshot. The task ends when this is dropped.
pub(super) struct First {
    messages: mpsc::Receiver<Done<Message>>,
    /// What the task does, for the log and the status.
    activity: String,
    report_at: Monotonic,
    /// Keeps the activity in the status until the next message.
    shown: Option<Wait>,
}

pub(super) enum Message {
    /// The stream starts behind what the first view sees: at these fields of the offset, or else by this cut.
    Start(Offset, Option<Cut>),
    Piece(Box<Piece>),
    /// The rest is copied in chunks beside the stream.
    GiveUp(Box<Request>),
    Activity(String),
}

/// What the task needs.
pub(super) struct Job<D> {
    pub(super) database: Arc<D>,
    pub(super) common: Arc<Common>,
    /// The start of the stream.
    pub(super) offset: Offset,
    pub(super) cut: Option<Cut>,
    pub(super) start: StreamStart,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StreamStart {
    /// No changes are streamed.
    None,
    /// The snapshot is new, and so the start moves to its first view.
    Free,
    Fixed,
}

/// Passes the rows of scans through the copier to the reader.
struct Writer {
    copier: FirstCopier,
    sender: mpsc::Sender<Done<Message>>,
}

impl First {
    pub(super) fn spawn<D: Database>(job: Job<D>, progress: FirstProgress) -> First {
        let (sender, messages) = mpsc::channel(1);
        let copier = FirstCopier::new(progress, start::limits(&job.common).initial_rows);
        background(Box::pin(async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                Err(fault) = job.run(Writer { copier, sender: sender.clone() }) => drop(sender.send(Err(fault)).await),
            }
        }));
        First::new(messages)
    }

    fn new(messages: mpsc::Receiver<Done<Message>>) -> First {
        First {
            messages,
            activity: "it starts".to_owned(),
            report_at: host().clock.monotonic() + PATIENCE,
            shown: None,
        }
    }

    /// Returns the next message, or None if none arrives within `wait`.
    pub(super) async fn next(&mut self, wait: Duration) -> Done<Option<Message>> {
        let host = host();
        let received = host.within(wait, self.messages.recv()).await;
        let now = host.clock.monotonic();
        let Some(message) = received else {
            if self.report_at <= now {
                self.report_at = now + REPETITION;
                let reason = format!("the first snapshot has no new rows, and changes wait for it: {}", self.activity);
                self.shown = Some(begin_wait(&reason));
            }
            return Ok(None);
        };
        self.report_at = now + PATIENCE;
        self.shown = None;
        let message = message.ok_or_else(|| Fault::Retry("the task of the first snapshot has ended".to_owned()))??;
        if let Message::Activity(activity) = &message {
            self.activity.clone_from(activity);
        }
        Ok(Some(message))
    }
}

impl<D: Database> Job<D> {
    async fn run(mut self, mut writer: Writer) -> Done {
        let expressions = start::snapshot_tables(&self.common);
        let wanted = Patterns::of(&expressions).map_err(Fault::Stuck)?;
        writer.report("it waits for snapshot.delay.ms, and for commits that are under way").await?;
        Box::pin(self.settle()).await?;
        while writer.copier.has_more() {
            writer
                .report("it locks its tables against changes of their definitions; look for a session that locks one")
                .await?;
            let mut view = Box::pin(self.database.view(&wanted)).await?;
            let tables = writer.copier.choose(view.tables().await?);
            if tables.is_empty() && self.start != StreamStart::Fixed {
                tracing::warn!(wanted = ?expressions, "a snapshot finds no captured table; check the include lists");
            }
            let held = Box::pin(view.hold(&tables)).await?;
            let moment = view.moment().clone();
            let mut rewind = Rewind::new(held, self.cut.clone().map(|cut| cut.seen), moment.seen.clone());
            if !self.start_at(&moment, &writer).await? {
                writer.report("it reads the log since its start, to take those changes back in its rows").await?;
                view.flush_log().await?;
                if !Box::pin(self.read_log(&moment, &mut rewind)).await? {
                    let request = writer.copier.into_request(expressions, &tables);
                    return Ok(writer.sender.send(Ok(Message::GiveUp(request.into()))).await?);
                }
            }
            let piece = writer.copier.begin(rewind, moment.micros);
            writer.send(Message::Piece(piece.into())).await?;
            Box::pin(self.copy(&mut view, &mut writer)).await?;
        }
        Ok(())
    }

    /// Waits until all that lies before the stream is visible, because only the rows can bring that.
    async fn settle(&self) -> Done {
        sleep(self.common.rows.snapshot_delay).await;
        if self.start != StreamStart::None {
            let mut session = self.database.session().await?;
            while !session.settle().await? {
                sleep(COPIER_WAIT).await;
            }
        }
        Ok(())
    }

    /// Moves the start of the stream to a view if that is possible. Returns false if the view must be rewound instead.
    async fn start_at(&mut self, moment: &Moment, writer: &Writer) -> Done<bool> {
        if self.start != StreamStart::Free {
            return Ok(self.start == StreamStart::None);
        }
        self.start = StreamStart::Fixed;
        let Some(seen) = moment.seen.clone() else { return Ok(false) };
        let fields = moment.start.clone().unwrap_or_default();
        self.cut = moment.start.is_none().then_some(Cut { seen, end: moment.end });
        self.offset.extend(fields.clone());
        writer.send(Message::Start(fields, self.cut.clone())).await?;
        Ok(true)
    }

    /// Reads the log up to a view, and acknowledges none of it. Returns false if its changes need too much memory.
    async fn read_log(&self, moment: &Moment, rewind: &mut Rewind) -> Done<bool> {
        let mut stream = start::reopen(&*self.database, &self.offset).await?;
        let mut transaction = Transaction::default();
        let mut ping_at = Monotonic(0);
        while stream.position() < moment.end {
            match stream.next(COPIER_WAIT).await? {
                Some(Event::Begin { transaction: begun, .. }) => transaction = begun,
                Some(Event::Change(change)) => rewind.add_change(transaction, &change),
                Some(Event::Truncate(tables)) => tables.iter().for_each(|it| rewind.add_truncate(transaction, &it.id)),
                Some(Event::Commit { .. } | Event::Message(_) | Event::Record(_)) => {}
                None if ping_at <= host().clock.monotonic() => {
                    ping_at = host().clock.monotonic() + POLL_WAIT;
                    stream.ping().await?;
                }
                None => {}
            }
            if rewind.bytes() > REWIND_BYTES_MAX {
                tracing::warn!(
                    "too many rows have changed since the first snapshot began, so it goes on in chunks beside the \
                     stream; no row is lost, but a row that was inserted meanwhile may also be read"
                );
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn copy(&self, view: &mut D::View, writer: &mut Writer) -> Done {
        while let Some(Turn { table, after, keeps_order }) = writer.copier.turn() {
            writer.report(&format!("it reads {}", table.id)).await?;
            writer.copier.set_origin(view.origin(&table.id, &self.offset, writer.copier.micros()));
            let select = self.common.select(&table.id);
            let query = Query {
                table: &table,
                after: after.as_deref(),
                rows_max: usize::MAX,
                select,
                keeps_order,
                condition: None,
            };
            let scanned = view.scan(&query, writer).await;
            scanned.map_err(|fault| fault.map(|why| format!("cannot copy {}: {why}", table.id)))?;
            if writer.copier.turn().is_none_or(|next| next.table.id != table.id) {
                view.release().await?;
            }
        }
        Ok(())
    }
}

impl Writer {
    async fn send(&self, message: Message) -> Done {
        Ok(self.sender.send(Ok(message)).await?)
    }

    async fn report(&self, activity: &str) -> Done {
        self.send(Message::Activity(activity.to_owned())).await
    }
}

impl Taker for Writer {
    fn rows_max(&self) -> usize {
        self.copier.rows_max()
    }

    async fn take(&mut self, batch: Batch) -> Done {
        for piece in self.copier.take(batch) {
            self.send(Message::Piece(piece.into())).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn wait_is_shown_from_the_end_of_the_patience_until_the_next_message() {
        let (sender, messages) = mpsc::channel(1);
        let mut first = First::new(messages);
        first.report_at = host().clock.monotonic() + Duration::from_secs(86_400);
        assert!(first.next(Duration::ZERO).await.unwrap().is_none());
        assert!(first.shown.is_none());

        first.report_at = Monotonic(0);
        for _ in 0..2 {
            assert!(first.next(Duration::ZERO).await.unwrap().is_none());
            assert!(first.shown.is_some());
        }

        assert!(sender.send(Ok(Message::Activity("it reads a.b".into()))).await.is_ok());
        assert!(first.next(REPETITION).await.unwrap().is_some());
        assert!(first.shown.is_none());
    }
}
