//! How far `--follow` has come in a partition, and where it goes on after a truncation (KIP-320).
//!
//! The end of a log does not show a truncation, because the log may have grown again. But other records at the same
//! offsets have another leader epoch. So no record of a new epoch is printed before the leader has confirmed the last one.

use ottla_client::admin::{EpochEnd, LogEpoch};
use ottla_client::{Client, RequestError, TopicPartition, Wait};
use ottla_wire::ErrorCode;
use std::ops::Range;

/// The number of failed checks in a row that is reported. A change of the leader causes fewer.
const FAILURES_REPORTED: u32 = 10;

/// The leader of a partition.
pub(super) trait Leader {
    /// Returns the epoch in which it leads.
    fn epoch(&self) -> i32;
    /// Returns where an epoch ends in its log, or None if it does not know that epoch.
    fn end_of(&self, epoch: i32) -> Result<Option<EpochEnd>, RequestError>;
}

/// The leader that the metadata names.
pub(super) struct NamedLeader<'a> {
    pub(super) client: &'a Client,
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) epoch: i32,
}

#[derive(Clone, Default)]
pub(super) struct Trail {
    /// Up to where the offsets have been handed out.
    end: i64,
    last: Option<LastRecord>,
    /// The epoch of the leader that has last confirmed the trail.
    confirmed_in: Option<i32>,
    /// The records after `last` are left out until the next check, which hands them out again.
    is_held: bool,
    failures: u32,
}

#[derive(Clone, Copy)]
struct LastRecord {
    /// The offset after it.
    end: i64,
    epoch: i32,
    /// Where the records of that epoch begin, as far as they were read.
    epoch_start: i64,
}

impl LastRecord {
    /// Returns up to where the leader's log can agree with what was read, if the leader knows.
    fn common_end(self, leader: &impl Leader) -> Result<Option<i64>, RequestError> {
        let common = |end: EpochEnd| if end.epoch < self.epoch { end.offset.min(self.epoch_start) } else { end.offset };
        Ok(leader.end_of(self.epoch)?.map(common))
    }
}

/// What a look at a partition has found.
pub(super) struct Advance {
    pub(super) offsets: Range<i64>,
    /// The rest of a sentence that begins with the partition.
    pub(super) remark: Option<String>,
}

impl Trail {
    pub(super) fn at(end: i64) -> Trail {
        Trail { end, ..Trail::default() }
    }

    /// Begins at the end that the leader of an epoch has named, without a record before it.
    pub(super) fn unread(end: i64, epoch: i32) -> Trail {
        Trail { last: Some(LastRecord { end, epoch, epoch_start: end }), confirmed_in: Some(epoch), ..Trail::at(end) }
    }

    /// Notes that the offsets from this one on were not read, because the log has become shorter.
    pub(super) fn take_back(&mut self, offset: i64) {
        self.end = self.end.min(offset);
        self.confirmed_in = None;
    }

    /// Returns whether a record continues those before it.
    pub(super) fn admits(&mut self, offset: i64, epoch: i32, leader: &impl Leader) -> bool {
        if let Some(last) = self.last.filter(|last| last.epoch != epoch && !self.is_held) {
            self.is_held = !last.common_end(leader).is_ok_and(|end| end.is_none_or(|end| end >= last.end));
        }
        if !self.is_held {
            let epoch_start =
                self.last.map_or(offset, |last| if last.epoch == epoch { last.epoch_start } else { last.end });
            self.last = Some(LastRecord { end: offset + 1, epoch, epoch_start });
        }
        !self.is_held
    }

    /// Hands out the offsets of the log that are still to be read.
    pub(super) fn advance(&mut self, log: &Range<i64>, leader: &impl Leader) -> Advance {
        let mut read = self.end;
        let mut kept = log.end;
        let is_doubtful = self.is_held || log.end < self.end || self.confirmed_in != Some(leader.epoch());
        if let Some(last) = self.last.as_mut().filter(|_| is_doubtful) {
            match last.common_end(leader) {
                Ok(end) => kept = end.unwrap_or(log.end),
                Err(error) => {
                    self.failures += 1;
                    let remark = (self.failures == FAILURES_REPORTED)
                        .then(|| format!("waits until its leader confirms the position: {error}."));
                    return Advance { offsets: self.end..self.end, remark };
                }
            }
            // The markers and aborted records after the last record may have been replaced too.
            self.end = if self.is_held { last.end } else { last.end.max(log.start.min(self.end)) };
            read = last.end;
            last.end = read.min(kept);
        }
        let remark = (kept < read).then(|| format!("was truncated from offset {read} to {kept}."));
        let start = if kept < read { kept } else { self.end };
        *self = Trail { last: self.last, confirmed_in: Some(leader.epoch()), ..Trail::at(start.max(log.end)) };
        Advance { offsets: start..self.end, remark }
    }
}

impl Leader for NamedLeader<'_> {
    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn end_of(&self, leader_epoch: i32) -> Result<Option<EpochEnd>, RequestError> {
        let NamedLeader { client, topic, partition, epoch } = *self;
        if leader_epoch < 0 || epoch < 0 {
            return Ok(None);
        }
        let wanted = LogEpoch::of(TopicPartition::new(topic, partition), leader_epoch).led_in(epoch);
        match client.admin().describe(wanted).wait() {
            Err(error) if ottla_mirror::query::is_unsupported(&error) => Ok(None),
            // Kafka before 2.3 tells only brokers.
            Err(error) if error.code() == Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => Ok(None),
            outcome => outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{EpochEnd, ErrorCode, Leader, RequestError, Trail};

    /// The leader epoch, a colon, and the epoch of each record. A `?` in place of the colon refuses checks.
    struct Log(&'static str);

    impl Log {
        fn records(&self) -> impl Iterator<Item = i32> {
            self.0[2..].bytes().map(|digit| i32::from(digit - b'0'))
        }
    }

    impl Leader for Log {
        fn epoch(&self) -> i32 {
            self.0[..1].parse().unwrap()
        }

        fn end_of(&self, epoch: i32) -> Result<Option<EpochEnd>, RequestError> {
            if self.0.contains('?') {
                let code = ErrorCode::OFFSET_NOT_AVAILABLE;
                return Err(RequestError::Refused { subject: String::new(), code, message: None });
            }
            Ok((epoch <= self.epoch()).then(|| EpochEnd {
                epoch: self.records().filter(|own| *own <= epoch).last().unwrap_or(epoch),
                offset: self.records().map(|own| i64::from(own <= epoch)).sum(),
            }))
        }
    }

    /// Returns the offsets that are printed from each state of a log. A `!` stands for a remark.
    fn follow(states: &'static str) -> String {
        follow_from(Trail::default(), states)
    }

    fn follow_from(mut trail: Trail, states: &'static str) -> String {
        let look = |log: Log| {
            let advance = trail.advance(&(0..i64::try_from(log.records().count()).unwrap()), &log);
            let mut printed = advance.remark.map_or("", |_| "!").to_owned();
            for (offset, epoch) in (0..).zip(log.records()) {
                if advance.offsets.contains(&offset) && trail.admits(offset, epoch, &log) {
                    printed += &offset.to_string();
                }
            }
            printed
        };
        states.split(' ').map(Log).map(look).collect::<Vec<_>>().join("|")
    }

    #[test]
    fn replaced_offsets_are_printed_again_whatever_the_new_end() {
        assert_eq!(follow("0:0000 1:011"), "0123|!12");
        assert_eq!(follow("0:0000 1:0111"), "0123|!123");
        assert_eq!(follow("0:0000 1:01111 1:011111"), "0123|!1234|5");
        assert_eq!(follow("1:0011 0:000 0:0000"), "0123|!|3");
        assert_eq!(follow("2:0022 3:001113"), "0123|!2345");
        assert_eq!(follow_from(Trail::unread(3, 0), "0:000 1:0111"), "|!123");
    }

    #[test]
    fn offsets_that_were_taken_back_are_handed_out_again() {
        let mut trail = Trail::at(4);
        trail.take_back(2);
        assert_eq!(follow_from(trail, "1:00111"), "234");
    }

    #[test]
    fn record_of_another_epoch_shows_a_truncation_that_the_metadata_does_not() {
        assert_eq!(follow("2:000 2:01111 2:01111"), "012||!1234");
    }

    #[test]
    fn new_or_deposed_leader_repeats_and_skips_nothing() {
        assert_eq!(follow("0:00 1:0001 0?00 1:00011"), "01|23||4");
        assert_eq!(follow("1:00 1?0001 1?00011 1:00011"), "01|2||34");
    }
}
