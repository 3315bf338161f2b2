//! The commands of scripts about sessions. They name a group, then a member.

use super::Words;
use super::log::offsets;
use crate::session::{Ended, PartitionId, SessionId, SessionRequest, Sessions, Wanted};
use ottla_wire::Uuid;

/// The broker of the scripts has room for this many sessions.
const SESSIONS_MAX: usize = 3;
/// More partitions of a session are only counted.
const SHOWN_MAX: usize = 10;

pub(super) struct Stage {
    sessions: Sessions<u32>,
    holders: u32,
}

impl Default for Stage {
    fn default() -> Stage {
        Stage { sessions: Sessions::new(SESSIONS_MAX), holders: 0 }
    }
}

impl Stage {
    pub(super) fn run(&mut self, verb: &str, words: &Words<'_>) -> Vec<String> {
        let id = SessionId { group: words.plain(0), member: words.plain(1) };
        let (epoch, connection) = (words.number("epoch").unwrap_or(0), words.number("connection").unwrap_or(1));
        let ended = |ended: Ended<u32>| format!("holder {} of {} has left", ended.member, ended.group);
        let result = match verb {
            "fetch" => {
                let (added, forgotten) = (&partitions(words, "add"), &partitions(words, "forget"));
                let acknowledges = words.has("acks");
                let existing = words.number("existing").unwrap_or(0);
                let request = SessionRequest { id, epoch, connection, added, forgotten, acknowledges, existing };
                let next_holder = || {
                    self.holders += 1;
                    self.holders
                };
                let read = |one: &Wanted| format!(" {}{}", one.partition.1, if one.is_owed { "(owed)" } else { "" });
                let told = |(holder, wanted): (u32, Vec<Wanted>)| {
                    if wanted.len() > SHOWN_MAX {
                        return format!("holder {holder} reads {} partitions", wanted.len());
                    }
                    format!("holder {holder} reads [{}]", wanted.iter().map(read).collect::<String>().trim())
                };
                self.sessions.fetch(&request, next_holder).map(told)
            }
            "acknowledge" => self.sessions.acknowledge(id, epoch).map(|holder| format!("holder {holder}")),
            "error" => {
                self.sessions.note_error(id, partitions(words, "of")[0]);
                return Vec::new();
            }
            "close" => return self.sessions.close(id).map(ended).into_iter().collect(),
            "disconnect" => return self.sessions.disconnect(connection).into_iter().map(ended).collect(),
            "count" => {
                Ok(format!("{} sessions with {} partitions", self.sessions.count(), self.sessions.partition_count()))
            }
            _ => panic!("{verb} is not a command"),
        };
        vec![result.unwrap_or_else(|code| code.name().to_owned())]
    }
}

/// Reads `0,3-5`.
fn partitions(words: &Words<'_>, key: &str) -> Vec<PartitionId> {
    words
        .text(key)
        .unwrap_or_default()
        .split_terminator(',')
        .map(offsets)
        .flat_map(|indexes| indexes.start.0..indexes.end.0)
        .map(|index| (Uuid::ZERO, index as i32))
        .collect()
}

#[test]
fn one_connection_cannot_take_all_sessions() {
    let mut sessions = Sessions::new(2000);
    let mut open = |member: usize, connection| {
        let id = SessionId { group: "g", member: &member.to_string() };
        let request =
            SessionRequest { id, epoch: 0, connection, added: &[], forgotten: &[], acknowledges: false, existing: 0 };
        sessions.fetch(&request, || ()).is_ok()
    };
    assert_eq!((0..2000).filter(|member| open(*member, 1)).count(), 200);
    assert!(open(2000, 2));
}
