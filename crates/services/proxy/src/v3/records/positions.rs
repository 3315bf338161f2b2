//! The id of an event: the next offset of each partition. Any node can continue from it.

use ottla_wire::Uuid;
use std::fmt;

/// Characters of the topic's id that an event id has.
const TOPIC_CHARS: usize = 8;

/// Written as `TOPIC:12.0..7`. A partition that is not followed has no number.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Positions {
    /// The beginning of the topic's id. The offsets mean nothing in a topic that was created again.
    pub(super) topic: String,
    offsets: Vec<Option<i64>>,
}

impl Positions {
    pub(super) fn new(topic: Uuid) -> Positions {
        Positions { topic: topic.to_string().chars().take(TOPIC_CHARS).collect(), offsets: Vec::new() }
    }

    pub(super) fn parse(text: &str) -> Option<Positions> {
        let (topic, offsets) = text.split_once(':')?;
        let offset = |text: &str| {
            if text.is_empty() { Some(None) } else { text.parse().ok().filter(|offset| *offset >= 0).map(Some) }
        };
        Some(Positions { topic: topic.to_owned(), offsets: offsets.split('.').map(offset).collect::<Option<_>>()? })
    }

    pub(super) fn get(&self, partition: i32) -> Option<i64> {
        *self.offsets.get(usize::try_from(partition).ok()?)?
    }

    pub(super) fn set(&mut self, partition: i32, offset: i64) {
        let at = usize::try_from(partition).expect("brokers number partitions from 0");
        self.offsets.resize(self.offsets.len().max(at + 1), None);
        self.offsets[at] = Some(offset);
    }

    /// Returns the partitions that are followed, with their offsets.
    pub(super) fn all(&self) -> impl Iterator<Item = (i32, i64)> {
        (0..).zip(&self.offsets).filter_map(|(partition, offset)| Some((partition, (*offset)?)))
    }
}

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.topic)?;
        for (at, offset) in self.offsets.iter().enumerate() {
            f.write_str(if at == 0 { "" } else { "." })?;
            offset.map_or(Ok(()), |offset| write!(f, "{offset}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Positions;
    use ottla_wire::Uuid;

    #[test]
    fn id_is_read_as_it_was_written() {
        let mut positions = Positions::new(Uuid::ZERO);
        [(3, 7), (1, 0)].into_iter().for_each(|(partition, offset)| positions.set(partition, offset));
        assert_eq!(positions.to_string(), "AAAAAAAA:.0..7");
        assert_eq!(Positions::parse("AAAAAAAA:.0..7"), Some(positions));
        assert_eq!(["1.2", "A:-1", "A:x"].map(Positions::parse), [None, None, None]);
    }
}
