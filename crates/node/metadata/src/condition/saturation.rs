//! A resource that a broker's load uses up, and its largest user.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// One saturated resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Saturation {
    /// What requests wait for.
    pub resource: SaturatedResource,
    /// The part of the load that `source` causes.
    pub share_percent: u8,
    /// What `source` uses, in the unit of its quota: percent of a thread, or bytes or handshakes per second.
    pub rate: u64,
    /// The largest user.
    pub source: LoadSource,
}

/// What a broker can run out of by load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SaturatedResource {
    /// The time of the threads that serve requests.
    Processors,
    /// The reads of a disk.
    DiskReads,
    /// The writes of a disk.
    DiskWrites,
}

/// Who causes a load.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LoadSource {
    /// The requests of one client.
    Client {
        /// The name of its principal.
        user: String,
        /// Its `client.id`.
        id: String,
    },
    /// The TLS handshakes of new connections.
    Handshakes {
        /// The IP address that they come from.
        address: String,
    },
    /// The fetches of followers.
    Replication,
    /// No connection was counted.
    Unknown,
}

impl SaturatedResource {
    const ALL: [SaturatedResource; 3] = [Self::Processors, Self::DiskReads, Self::DiskWrites];

    fn word(self) -> &'static str {
        match self {
            Self::Processors => "processors",
            Self::DiskReads => "disk-reads",
            Self::DiskWrites => "disk-writes",
        }
    }
}

impl Display for Saturation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} ", self.resource.word(), self.share_percent, self.rate)?;
        match &self.source {
            LoadSource::Client { user, id } => {
                write!(f, "client {} {id}", user.replace('%', "%25").replace(' ', "%20"))
            }
            LoadSource::Handshakes { address } => write!(f, "handshakes {address}"),
            LoadSource::Replication => f.write_str("replication"),
            LoadSource::Unknown => f.write_str("unknown"),
        }
    }
}

impl FromStr for Saturation {
    type Err = ();

    fn from_str(text: &str) -> Result<Saturation, ()> {
        let mut words = text.splitn(6, ' ');
        let [resource, share, rate, kind, name, id] = [(); 6].map(|()| words.next().unwrap_or_default());
        let source = match kind {
            "client" => LoadSource::Client { user: name.replace("%20", " ").replace("%25", "%"), id: id.to_owned() },
            "handshakes" => LoadSource::Handshakes { address: name.to_owned() },
            "replication" => LoadSource::Replication,
            _ => LoadSource::Unknown,
        };
        let resource = SaturatedResource::ALL.into_iter().find(|known| known.word() == resource).ok_or(())?;
        Ok(Saturation {
            resource,
            share_percent: share.parse().map_err(drop)?,
            rate: rate.parse().map_err(drop)?,
            source,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{LoadSource, SaturatedResource, Saturation};

    #[test]
    fn names_with_spaces_survive_the_line() {
        let source = LoadSource::Client { user: "CN=Ann Lee,O=%20".to_owned(), id: " my app".to_owned() };
        let saturation = Saturation { resource: SaturatedResource::DiskReads, share_percent: 9, rate: 7, source };
        assert_eq!(saturation.to_string().parse(), Ok(saturation));
    }
}
