//! Producer snapshots: the state of all producers at an offset, in Kafka's format.

use super::{Batch, Producer, Producers};
use crc_fast::crc32_iscsi;
use ottla_host::Disk;
use ottla_host::disk::{Open, read_exact_at};
use ottla_messages::records::storage::producer_snapshot::{ProducerEntry, ProducerSnapshot};
use ottla_wire::{ApiVersion, Cursor, DecodeError, Encoder};
use std::io;
use std::path::Path;

/// The only version of the format.
const VERSION: ApiVersion = ApiVersion(1);
/// Bytes of version and checksum, which precede the part that the checksum covers.
const PREFIX: usize = 6;
/// Bytes of the prefix and the number of entries.
const HEADER: usize = PREFIX + 4;
/// Bytes of one producer.
const ENTRY: u64 = 46;

/// Why a snapshot cannot be used.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum SnapshotError {
    #[error("producer snapshot: {0}")]
    Decode(#[from] DecodeError),
    #[error("producer snapshot of the unknown version {0}")]
    Version(i16),
    #[error("the checksum of a producer snapshot is wrong")]
    Checksum,
    #[error("producer snapshot of more bytes than its entries need")]
    TooLarge,
}

/// Returns the bytes of a snapshot file.
pub(crate) fn write(producers: &Producers) -> Vec<u8> {
    let producer_entries = producers.iter().map(|(id, producer)| entry(id, producer)).collect();
    let mut out = Encoder::new();
    out.i16(VERSION.0);
    ProducerSnapshot { crc: 0, producer_entries }
        .encode(&mut out, VERSION)
        .expect("a snapshot has numbers alone, and fewer entries than an array may have");
    let (mut bytes, _) = out.into_parts();
    let crc = crc32_iscsi(&bytes[PREFIX..]);
    bytes[2..PREFIX].copy_from_slice(&crc.to_be_bytes());
    bytes
}

fn entry(producer_id: i64, producer: &Producer) -> ProducerEntry {
    let last = producer.last();
    ProducerEntry {
        producer_id,
        epoch: producer.epoch,
        last_sequence: last.map_or(-1, |batch| batch.last_sequence),
        last_offset: last.map_or(-1, |batch| batch.last_offset),
        offset_delta: last.map_or(0, |batch| batch.offset_delta),
        timestamp: producer.timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_first_offset: producer.open_transaction.unwrap_or(-1),
    }
}

/// Returns the bytes of a snapshot file, or None if there is none. Its header limits the size, so that every snapshot that
/// was written can be read. A longer file fails with `InvalidData`.
pub(crate) fn read_file(disk: &dyn Disk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    let mut header = [0; HEADER];
    match disk.open(path, Open::Read) {
        Ok(file) if file.len()? >= HEADER as u64 => read_exact_at(&*file, &mut header, 0)?,
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    }
    let [.., first, second, third, fourth] = header;
    let count = u64::try_from(i32::from_be_bytes([first, second, third, fourth])).unwrap_or(0);
    disk.read(path, HEADER as u64 + count * ENTRY)
}

/// Reads a snapshot; producers that are expired at `now` are left out.
pub(crate) fn read(bytes: &[u8], now: i64, expiration_ms: i64) -> Result<Producers, SnapshotError> {
    let mut cursor = Cursor::new(bytes);
    let version = cursor.i16()?;
    if version != VERSION.0 {
        return Err(SnapshotError::Version(version));
    }
    if cursor.u32()? != crc32_iscsi(&bytes[PREFIX..]) {
        return Err(SnapshotError::Checksum);
    }
    let mut producers = Producers::default();
    // The decoder of the whole snapshot has the limits of a request, which a partition's producers can exceed.
    for _ in 0..cursor.i32()? {
        let entry = ProducerEntry::decode(&mut cursor, VERSION)?;
        producers.load(entry.producer_id, producer(&entry));
    }
    producers.expire(now, expiration_ms);
    Ok(producers)
}

fn producer(entry: &ProducerEntry) -> Producer {
    let mut producer = Producer::new();
    producer.epoch = entry.epoch;
    producer.timestamp = entry.timestamp;
    producer.coordinator_epoch = entry.coordinator_epoch;
    producer.open_transaction = Some(entry.current_txn_first_offset).filter(|first| *first >= 0);
    if entry.last_offset >= 0 {
        producer.may_lack_batches = true;
        producer.batches.reserve_exact(1);
        producer.batches.push_back(Batch {
            last_sequence: entry.last_sequence,
            last_offset: entry.last_offset,
            offset_delta: entry.offset_delta,
            timestamp: entry.timestamp,
        });
    }
    producer
}

#[cfg(test)]
mod tests {
    use super::{ENTRY, PREFIX, crc32_iscsi, read, read_file};
    use ottla_host::Disk;
    use ottla_sim::SimDisk;
    use std::path::Path;

    #[test]
    fn snapshot_above_the_limits_of_a_request_is_read() {
        const COUNT: i32 = 1_500_000;
        let mut bytes =
            [&[0, 1, 0, 0, 0, 0][..], &COUNT.to_be_bytes(), &vec![0; COUNT as usize * ENTRY as usize]].concat();
        let crc = crc32_iscsi(&bytes[PREFIX..]);
        bytes[2..PREFIX].copy_from_slice(&crc.to_be_bytes());
        let disk = SimDisk::new(1);
        disk.replace(Path::new("/snapshot"), &bytes, false).unwrap();
        let stored = read_file(&disk, Path::new("/snapshot")).unwrap().unwrap();
        assert_eq!(read(&stored, 0, i64::MAX).unwrap().iter().len(), 1);
    }
}
