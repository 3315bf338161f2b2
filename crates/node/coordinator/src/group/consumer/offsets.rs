//! Validation of offset commits and fetches in a KIP-848 group.

use super::state::{ConsumerGroup, Member};
use crate::group::offsets::Commit;
use crate::group::{Fault, Validated};
use ottla_wire::Uuid;
use std::sync::Arc;

/// A commit with an older member epoch. It may name the partitions that were assigned in that epoch or earlier.
#[derive(Clone, PartialEq, Debug)]
pub struct OlderCommit(Arc<Member>, i32);

impl OlderCommit {
    /// Whether the partition may be committed.
    ///
    /// # Errors
    /// STALE_MEMBER_EPOCH, ILLEGAL_GENERATION for members of the classic protocol.
    pub fn check(&self, topic: &Uuid, partition: i32) -> Result<(), Fault> {
        let OlderCommit(member, epoch) = self;
        let since = member.assigned.epoch(topic, partition).or_else(|| member.revoking.epoch(topic, partition));
        if since.is_some_and(|since| *epoch >= since) { Ok(()) } else { Err(stale(member, *epoch)) }
    }
}

fn stale(member: &Member, request: i32) -> Fault {
    if member.is_classic() {
        Fault::IllegalGeneration { group: member.epoch, request }
    } else {
        Fault::StaleEpoch { group: member.epoch, request }
    }
}

impl ConsumerGroup {
    /// Validates a commit (KIP-848, KIP-1251).
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, ILLEGAL_GENERATION, UNSUPPORTED_VERSION.
    pub(super) fn validate_committer(&self, commit: &Commit) -> Result<Validated, Fault> {
        let is_transactional = commit.transaction.is_some();
        if (commit.epoch < 0 && self.is_empty()) || (is_transactional && commit.is_anonymous()) {
            return Ok(Validated::All);
        }
        let member = self.known(&commit.group, &commit.who.member_id)?;
        if !is_transactional && !member.is_classic() && !commit.knows_epochs {
            return Err(Fault::Unsupported);
        }
        match commit.epoch {
            epoch if epoch == member.epoch => Ok(Validated::All),
            epoch if epoch > member.epoch => Err(stale(member, epoch)),
            epoch => Ok(Validated::OlderConsumer(OlderCommit(Arc::clone(member), epoch))),
        }
    }

    /// Validates an offset fetch. A client outside the group passes a negative epoch.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, ILLEGAL_GENERATION.
    pub(super) fn validate_fetcher(&self, group: &Arc<str>, member: Option<&str>, epoch: i32) -> Result<(), Fault> {
        let member = match member {
            None if epoch < 0 => return Ok(()),
            member => self.known(group, member.unwrap_or_default())?,
        };
        if member.epoch == epoch { Ok(()) } else { Err(stale(member, epoch)) }
    }

    fn known(&self, group: &Arc<str>, member: &str) -> Result<&Arc<Member>, Fault> {
        let unknown = || Fault::NotAMember { member: member.into(), group: Arc::clone(group) };
        self.members.get(member).ok_or_else(unknown)
    }
}
