//! The commands of scripts about sessions. They name a group, then a member.

use super::{Words, number};
use crate::session::{Ended, PartitionId, SessionId, SessionRequest, Sessions, Wanted};
use ottla_wire::Uuid;

/// The broker of the scripts has room for this many sessions.
const SESSIONS_MAX: usize = 3;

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
        let (epoch, connection) = (words.value("epoch").unwrap_or(0), words.value("connection").unwrap_or(1));
        let ended = |ended: Ended<u32>| format!("holder {} of {} has left", ended.member, ended.group);
        let result = match verb {
            "fetch" => {
                let (added, forgotten) = (&partitions(words, "add"), &partitions(words, "forget"));
                let request =
                    SessionRequest { id, epoch, connection, added, forgotten, acknowledges: words.has("acks") };
                let next_holder = || {
                    self.holders += 1;
                    self.holders
                };
                let read = |one: &Wanted| format!(" {}{}", one.partition.1, if one.is_owed { "(owed)" } else { "" });
                let told = |(holder, wanted): (u32, Vec<Wanted>)| {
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

fn partitions(words: &Words<'_>, key: &str) -> Vec<PartitionId> {
    words
        .value::<String>(key)
        .unwrap_or_default()
        .split_terminator(',')
        .map(|index| (Uuid::ZERO, number(index)))
        .collect()
}
