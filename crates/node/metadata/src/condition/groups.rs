//! What a broker has seen of groups, and no request of Kafka's protocol shows.

use ottla_host::skips::SkipShare;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// The most lines of each kind that a broker reports about groups.
pub const GROUP_LINES_MAX: usize = 200;

/// A group that has lost all members, although it was no job that ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupDesertion {
    /// Its name.
    pub group: String,
    /// For how long it had members.
    pub present_ms: i64,
    /// Whether the session of its last member has expired. Otherwise that member has left.
    pub has_crashed: bool,
}

/// A share group that has lately given up a large share of its records on one broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareSkips {
    /// Its name.
    pub group: String,
    /// The finished records, and those of them that were given up.
    pub share: SkipShare,
    /// Which record was given up last, and why.
    pub reason: String,
}

impl Display for GroupDesertion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.present_ms, self.has_crashed, self.group)
    }
}

impl FromStr for GroupDesertion {
    type Err = ();

    fn from_str(text: &str) -> Result<GroupDesertion, ()> {
        let mut words = text.splitn(3, ' ');
        let [present_ms, has_crashed, group] = [(); 3].map(|()| words.next().unwrap_or_default());
        Ok(GroupDesertion {
            group: group.to_owned(),
            present_ms: present_ms.parse().map_err(drop)?,
            has_crashed: has_crashed.parse().map_err(drop)?,
        })
    }
}

/// The name comes last, because only it can contain the separator.
impl Display for ShareSkips {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}/{}", self.share.skipped, self.share.read, self.reason, self.group)
    }
}

impl FromStr for ShareSkips {
    type Err = ();

    fn from_str(text: &str) -> Result<ShareSkips, ()> {
        let mut parts = text.splitn(4, '/');
        let [skipped, read, reason, group] = [(); 4].map(|()| parts.next().unwrap_or_default());
        let share = SkipShare { read: read.parse().map_err(drop)?, skipped: skipped.parse().map_err(drop)? };
        Ok(ShareSkips { group: group.to_owned(), share, reason: reason.to_owned() })
    }
}
