//! How much memory a broker uses for the ids that clients have created.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// State that outlives the connections of its clients. Each kind has its own share of the memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IdKind {
    /// The state of each producer in each partition.
    Producers,
    /// Transactional ids with their open transactions.
    TransactionalIds,
    /// Groups with their members and offsets.
    Groups,
    /// Topics with their replicas, ACLs, users and settings. The controller bounds them.
    Metadata,
}

/// The use of one share.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IdMemory {
    /// Whose share it is.
    pub kind: IdKind,
    /// An estimate.
    pub used_bytes: usize,
    /// The use from which on the broker begins to refuse new ids.
    pub share_bytes: usize,
    /// Whether it has refused an id lately, or would refuse anybody's.
    pub is_refusing: bool,
    /// The client that has added the most, if the broker has seen one.
    pub creator: Option<String>,
}

impl IdKind {
    /// All kinds, in the order of their declaration.
    pub const ALL: [IdKind; 4] = [IdKind::Producers, IdKind::TransactionalIds, IdKind::Groups, IdKind::Metadata];

    /// Returns its word in conditions and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            IdKind::Producers => "producers",
            IdKind::TransactionalIds => "transactional-ids",
            IdKind::Groups => "groups",
            IdKind::Metadata => "metadata",
        }
    }
}

impl Display for IdMemory {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let IdMemory { kind, used_bytes, share_bytes, is_refusing, creator } = self;
        write!(f, "{} {used_bytes} {share_bytes} {is_refusing}", kind.name())?;
        creator.iter().try_for_each(|creator| write!(f, " {creator}"))
    }
}

impl FromStr for IdMemory {
    type Err = ();

    fn from_str(text: &str) -> Result<IdMemory, ()> {
        let parts: Vec<_> = text.splitn(5, ' ').collect();
        let [name, used, share, is_refusing, creator @ ..] = &parts[..] else { return Err(()) };
        Ok(IdMemory {
            kind: IdKind::ALL.into_iter().find(|kind| kind.name() == *name).ok_or(())?,
            used_bytes: used.parse().map_err(drop)?,
            share_bytes: share.parse().map_err(drop)?,
            is_refusing: is_refusing.parse().map_err(drop)?,
            creator: creator.first().map(|creator| (*creator).to_owned()),
        })
    }
}
