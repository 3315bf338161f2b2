//! Tells the operator about records that meet a document with their id, where that can lose data.

use super::action::{Action, Verb};
use super::options::{Ids, Options};
use super::outcome::Item;
use ottla_connector::{Record, TopicPartition, Wait, begin_notice, host, report_skipped};

const REPEATED: &str = "That is harmless if the record is repeated after a crash or a failed request.";
const RECREATED: &str = "The topic was created again, so its offsets repeat: use a new index";

/// The collisions of one partition.
pub(super) struct Collisions {
    place: TopicPartition,
    /// Whether the task has read an earlier topic of this name.
    is_recreated: bool,
    /// Shows the first collision with that topic in the status.
    shown: Option<Wait>,
    /// When the writer was opened, in ms since 1970. None once it has stored a record, which no earlier writer has sent.
    opened_ms: Option<i64>,
    /// The offset behind the records of its earlier requests, and behind those of its latest request.
    repeated_end: i64,
    sent_end: i64,
}

/// A record that was sent, with its result.
pub(super) struct Sent<'a> {
    pub(super) offset: i64,
    pub(super) record: &'a Record,
    pub(super) action: &'a Action,
    pub(super) item: &'a Item,
}

impl Collisions {
    pub(super) fn new(place: TopicPartition, is_recreated: bool) -> Collisions {
        let opened_ms = (!is_recreated).then(|| host().clock.wall().0);
        Collisions { place, is_recreated, shown: None, opened_ms, repeated_end: 0, sent_end: 0 }
    }

    /// A request begins, whose records end at this offset.
    pub(super) fn note_request(&mut self, end: i64) {
        self.repeated_end = self.sent_end;
        self.sent_end = self.sent_end.max(end);
    }

    pub(super) fn note_stored(&mut self) {
        self.opened_ms = None;
    }

    /// A record that was sent before meets its own document, and is not lost.
    fn may_be_repeated(&self, sent: &Sent<'_>) -> bool {
        sent.offset < self.repeated_end || self.opened_ms.is_some_and(|ms| sent.record.timestamp < Some(ms))
    }

    /// The server has kept its document and refused the record.
    pub(super) fn refused(&mut self, options: &Options, sent: &Sent<'_>) {
        let what = || format!("was not written ({})", options.secrets.excerpt(sent.item.reason().as_bytes()));
        // With a policy for conflicts, the record is counted when it is skipped.
        if options.conflicts.is_none() && !self.may_be_repeated(sent) {
            report_skipped(&self.example(sent, &what()));
        }
        let causes = match sent.action.verb {
            Verb::Create if sent.action.ids != Ids::Place => {
                "Otherwise the data stream already has this key, and keeps only its first record: set key.ignore=true"
            }
            Verb::Index | Verb::Delete if options.version_header.is_some() => {
                "Otherwise its number in the header of external.version.header is not above the stored one"
            }
            Verb::Create => return self.of_offsets(options, "refused place", sent, what, self.place_causes(sent)),
            Verb::Index | Verb::Delete | Verb::Update => {
                let causes = "Otherwise the offsets were reset, the topic was created again or has more partitions, \
                    or several topics have this key. To write such records, use a new index for each topic";
                return self.of_offsets(options, "refused version", sent, what, causes);
            }
        };
        options.warnings.seldom("refused", || format!("{} {REPEATED} {causes}", self.example(sent, &what())));
    }

    /// The record has overwritten a document whose id is a place in a topic.
    pub(super) fn replaced(&mut self, options: &Options, sent: &Sent<'_>) {
        let what = || "has overwritten an existing document".to_owned();
        self.of_offsets(options, "replaced", sent, what, self.place_causes(sent));
    }

    fn place_causes(&self, sent: &Sent<'_>) -> &'static str {
        if *sent.record.topic == *self.place.topic {
            return "Otherwise the offsets were reset, or the topic was created again: then use a new index";
        }
        "Otherwise the offsets were reset, the topic was created again, or a transform gives several topics one name, \
         so that their records get the same ids: then give each topic its own name, or take the ids from unique keys"
    }

    /// Warns of a collision that repeated offsets can cause.
    fn of_offsets(
        &mut self,
        options: &Options,
        kind: &'static str,
        sent: &Sent<'_>,
        what: impl Fn() -> String,
        causes: &str,
    ) {
        if !self.is_recreated {
            options.warnings.seldom(kind, || format!("{} {REPEATED} {causes}", self.example(sent, &what())));
        } else if self.shown.is_none() {
            self.shown =
                Some(begin_notice(&format!("The task goes on, but {} {RECREATED}", self.example(sent, &what()))));
        }
    }

    fn example(&self, sent: &Sent<'_>, what: &str) -> String {
        let Action { index, id, .. } = sent.action;
        let id = id.as_deref().unwrap_or_default();
        format!("offset {} of {} with the id {id:?} in the index {index} {what}.", sent.offset, self.place)
    }
}
