//! Which partition a record goes to: the hash of its key, or one partition for a while (KIP-794).

use ottla_host::Chance;
use std::fmt;
use std::sync::Arc;

/// Seed of Kafka's murmur2.
const SEED: u32 = 0x9747_b28c;

/// How keys choose partitions: the values of librdkafka's `partitioner`. Those with `Random` spread records without a key; the
/// others treat a missing key as an empty one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Partitioner {
    /// Keys are ignored.
    Random,
    /// CRC-32.
    Consistent,
    /// CRC-32, librdkafka's default. Records with an empty key are spread too.
    ConsistentRandom,
    Murmur2,
    /// That of Kafka's Java client.
    Murmur2Random,
    Fnv1a,
    /// That of Sarama.
    Fnv1aRandom,
}

/// Gets the topic, the key and the number of partitions.
type ChoosePartition = dyn Fn(&str, Option<&[u8]>, i32) -> Option<i32> + Send + Sync;

/// A program's own choice of partitions.
#[derive(Clone)]
pub(crate) struct OwnPartitioner(pub(crate) Arc<ChoosePartition>);

impl fmt::Debug for OwnPartitioner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("OwnPartitioner")
    }
}

impl Partitioner {
    /// Returns the partitioner of a checked value of the setting.
    pub(super) fn named(name: &str) -> Partitioner {
        match name {
            "random" => Partitioner::Random,
            "consistent" => Partitioner::Consistent,
            "consistent_random" => Partitioner::ConsistentRandom,
            "murmur2" => Partitioner::Murmur2,
            "fnv1a" => Partitioner::Fnv1a,
            "fnv1a_random" => Partitioner::Fnv1aRandom,
            _ => Partitioner::Murmur2Random,
        }
    }

    /// Returns the partition of a key among `count` partitions, None if any will do.
    pub(super) fn of_key(self, key: Option<&[u8]>, count: usize) -> Option<usize> {
        let by_crc = |key: &[u8]| crc_fast::crc32_iso_hdlc(key) as usize % count;
        let by_fnv = |key: &[u8]| fnv1a(key).cast_signed().unsigned_abs() as usize % count;
        match self {
            Partitioner::Random => None,
            Partitioner::Consistent => Some(by_crc(key.unwrap_or_default())),
            Partitioner::ConsistentRandom => key.filter(|key| !key.is_empty()).map(by_crc),
            Partitioner::Murmur2 => Some(of_key(key.unwrap_or_default(), count)),
            Partitioner::Murmur2Random => key.map(|key| of_key(key, count)),
            Partitioner::Fnv1a => Some(by_fnv(key.unwrap_or_default())),
            Partitioner::Fnv1aRandom => key.map(by_fnv),
        }
    }
}

/// FNV-1a, 32 bits.
fn fnv1a(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// Returns the partition of a key among `count` partitions, as Kafka's Java client does.
fn of_key(key: &[u8], count: usize) -> usize {
    (murmur2(key) & 0x7fff_ffff) as usize % count
}

/// Returns the partition that Kafka's producers choose for the bytes of a key, if the topic has so many partitions.
#[must_use]
pub fn partition_of_key(key: &[u8], partitions: i32) -> Option<i32> {
    let count = usize::try_from(partitions).ok().filter(|count| *count > 0)?;
    i32::try_from(of_key(key, count)).ok()
}

/// Kafka's murmur2, 32 bits.
fn murmur2(bytes: &[u8]) -> u32 {
    const MULTIPLIER: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, tail) = bytes.as_chunks::<4>();
    for word in words {
        let mut value = u32::from_le_bytes(*word).wrapping_mul(MULTIPLIER);
        value ^= value >> 24;
        hash = hash.wrapping_mul(MULTIPLIER) ^ value.wrapping_mul(MULTIPLIER);
    }
    if !tail.is_empty() {
        let last = tail.iter().rev().fold(0, |value, byte| (value << 8) | u32::from(*byte));
        hash = (hash ^ last).wrapping_mul(MULTIPLIER);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(MULTIPLIER);
    hash ^ (hash >> 15)
}

/// What the choice of a partition without a key looks at.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Load {
    /// Whether the partition has a leader.
    pub(super) has_leader: bool,
    /// Whether the leader is in the rack that the producer prefers.
    pub(super) is_near: bool,
    /// Batches that wait for their acknowledgement.
    pub(super) batches: usize,
}

/// The partition of records without a key.
#[derive(Default, Debug)]
pub(super) struct Sticky {
    /// None before the first record.
    partition: Option<usize>,
    /// Bytes since the last switch.
    bytes: usize,
}

impl Sticky {
    /// Returns the partition of the next record.
    pub(super) fn next(&mut self, loads: impl Fn() -> Vec<Load>, is_adaptive: bool, chance: &dyn Chance) -> usize {
        *self.partition.get_or_insert_with(|| {
            self.bytes = 0;
            choose(&loads(), is_adaptive, |bound| chance.below("partition", bound))
        })
    }

    /// A record has gone there. The partition changes at a batch boundary after `batch_size` bytes, at latest after twice that.
    pub(super) fn took(&mut self, bytes: usize, is_boundary: bool, batch_size: usize) {
        self.bytes += bytes;
        if self.bytes >= batch_size.saturating_mul(2) || self.bytes >= batch_size && is_boundary {
            self.partition = None;
        }
    }
}

/// Chooses a partition by chance. With `is_adaptive`, those with fewer waiting batches come up more often. If some leaders are in
/// the preferred rack, only their partitions are chosen from (KIP-1123).
fn choose(loads: &[Load], is_adaptive: bool, draw: impl FnOnce(u64) -> u64) -> usize {
    let some_lead = loads.iter().any(|load| load.has_leader);
    let some_near = loads.iter().any(|load| load.is_near);
    let longest = loads.iter().map(|load| load.batches).max().unwrap_or(0);
    let is_out = |load: &Load| some_lead && !load.has_leader || some_near && !load.is_near;
    let weight = |load: &Load| match (is_out(load), is_adaptive) {
        (true, _) => 0,
        (false, true) => (longest + 1 - load.batches) as u64,
        (false, false) => 1,
    };
    let mut drawn = draw(loads.iter().map(weight).sum());
    for (partition, load) in loads.iter().enumerate() {
        match drawn.checked_sub(weight(load)) {
            Some(rest) => drawn = rest,
            None => return partition,
        }
    }
    0
}

#[cfg(test)]
mod tests {
    use super::{Load, Partitioner, Sticky, choose, murmur2, of_key};
    use ottla_host::Chance;

    struct Lowest;

    impl Chance for Lowest {
        fn fill(&self, _: &'static str, bytes: &mut [u8]) {
            bytes.fill(0);
        }
    }

    #[test]
    fn partitioner_hashes_keys_as_kafkas_java_client() {
        assert_eq!(murmur2(b"21") as i32, -973_932_308);
        assert_eq!(murmur2(b"foobar") as i32, -790_332_482);
        assert_eq!(murmur2(b"a-little-bit-long-string") as i32, -985_981_536);
        assert_eq!(murmur2(b"a-little-bit-longer-string") as i32, -1_486_304_829);
        assert_eq!(murmur2(b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8") as i32, -58_897_971);
        assert_eq!(murmur2(b"abc") as i32, 479_470_107);
    }

    #[test]
    fn partitioners_of_librdkafka_have_its_hashes_and_rules_for_missing_keys() {
        let chosen = |name, key: Option<&str>| Partitioner::named(name).of_key(key.map(str::as_bytes), 1 << 32);
        assert_eq!(chosen("consistent_random", Some("123456789")), Some(0xcbf4_3926));
        assert_eq!(chosen("fnv1a_random", Some("kafka")), Some(0x0d33_c4e1));
        assert_eq!(chosen("fnv1a", None), Some(0x7ee3_623b));
        assert_eq!(chosen("murmur2", None), Some(0x106e_08d9));
        assert_eq!((chosen("consistent", None), chosen("consistent_random", Some(""))), (Some(0), None));
        assert_eq!((chosen("random", Some("a")), chosen("murmur2_random", None)), (None, None));
    }

    #[test]
    fn partition_is_never_beyond_the_count() {
        assert!((0..1000_u32).all(|key| of_key(&key.to_be_bytes(), 7) < 7));
    }

    #[test]
    fn partitioner_changes_at_a_batch_boundary_and_at_latest_after_twice_the_size() {
        let chance = Lowest;
        let loads = || vec![Load { has_leader: true, is_near: false, batches: 0 }; 64];
        let mut sticky = Sticky::default();
        let first = sticky.next(loads, true, &chance);
        for (bytes, is_boundary, stays) in [(60, true, true), (60, false, true), (10, true, false)] {
            assert_eq!(sticky.next(loads, true, &chance), first);
            sticky.took(bytes, is_boundary, 100);
            assert_eq!(sticky.partition.is_some(), stays);
        }
        sticky.next(loads, true, &chance);
        sticky.took(200, false, 100);
        assert_eq!(sticky.partition, None);
    }

    #[test]
    fn partitioner_prefers_short_queues_and_leaves_out_partitions_without_leader() {
        let load = |has_leader, batches| Load { has_leader, is_near: false, batches };
        let loads = [load(true, 0), load(false, 0), load(true, 3), load(true, 1)];
        // Weights 4, 0, 1 and 3.
        let chosen: Vec<usize> = (0..8).map(|drawn| choose(&loads, true, |_| drawn)).collect();
        assert_eq!(chosen, [0, 0, 0, 0, 2, 3, 3, 3]);
        assert_eq!(choose(&loads, false, |bound| bound - 1), 3);
        assert_eq!(choose(&[load(false, 0); 2], false, |bound| bound - 1), 1);
    }

    #[test]
    fn partitioner_prefers_leaders_in_the_rack_of_the_producer() {
        let load = |is_near, batches| Load { has_leader: true, is_near, batches };
        let loads = [load(false, 0), load(true, 1), load(true, 0)];
        // Weights 0, 1 and 2.
        let chosen: Vec<usize> = (0..3).map(|drawn| choose(&loads, true, |_| drawn)).collect();
        assert_eq!(chosen, [1, 2, 2]);
    }
}
