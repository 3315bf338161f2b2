//! What a broker has seen of groups, and no request of Kafka's protocol shows.

use ottla_host::skips::SkipShare;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// The most lines of each kind that a broker reports about groups.
pub const GROUP_LINES_MAX: usize = 200;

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
