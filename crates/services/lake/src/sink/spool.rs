//! The encoded rows of a file until its upload: in memory, or in a temporary file that has no name.

use bytes::Bytes;
use ottla_host::disk::{Open, read_exact_at, write_all_at};
use ottla_host::{File, Host};
use ottla_objects::blocking::on_thread;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A chunk ends with the row that reaches this size. It becomes one block of an Avro file.
const CHUNK_BYTES: usize = 64 << 10;
/// Fewer bytes of a partition are not worth a write.
const SPILLED_BYTES_MIN: usize = 8 << 10;

/// Counts the bytes of rows that a task has in memory.
pub(super) struct Memory {
    used: AtomicUsize,
    limit: usize,
}

pub(super) struct Spool {
    chunks: Vec<Chunk>,
    /// The chunks before this index are on the disk.
    spilled: usize,
    tail: Vec<u8>,
    tail_rows: usize,
    /// This spool's share of `memory`.
    held: usize,
    memory: Arc<Memory>,
}

/// Whole rows.
#[derive(Clone)]
pub(super) struct Chunk {
    pub(super) rows: usize,
    pub(super) length: usize,
    stored: Stored,
}

#[derive(Clone)]
enum Stored {
    Memory(Bytes),
    Disk { file: Arc<dyn File>, at: u64 },
}

/// The temporary file of a partition. Its space is free when no chunk refers to it, also after a crash.
#[derive(Default)]
pub(super) struct Spill {
    file: Option<Arc<dyn File>>,
    end: u64,
}

impl Memory {
    pub(super) fn new(limit: usize) -> Memory {
        Memory { used: AtomicUsize::new(0), limit }
    }

    pub(super) fn is_exceeded(&self) -> bool {
        self.used.load(Relaxed) > self.limit
    }
}

impl Spool {
    pub(super) fn new(memory: Arc<Memory>) -> Spool {
        Spool { chunks: Vec::new(), spilled: 0, tail: Vec::new(), tail_rows: 0, held: 0, memory }
    }

    pub(super) fn push(&mut self, row: &[u8]) {
        self.tail.extend_from_slice(row);
        self.tail_rows += 1;
        self.held += row.len();
        self.memory.used.fetch_add(row.len(), Relaxed);
        if self.tail.len() >= CHUNK_BYTES {
            self.seal();
        }
    }

    /// Returns all rows.
    pub(super) fn chunks(&mut self) -> &[Chunk] {
        self.seal();
        &self.chunks
    }

    fn seal(&mut self) {
        if self.tail_rows > 0 {
            let bytes = Bytes::from(std::mem::take(&mut self.tail).into_boxed_slice());
            let rows = std::mem::take(&mut self.tail_rows);
            self.chunks.push(Chunk { rows, length: bytes.len(), stored: Stored::Memory(bytes) });
        }
    }

    fn release(&mut self) {
        self.memory.used.fetch_sub(std::mem::take(&mut self.held), Relaxed);
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        self.release();
    }
}

impl Chunk {
    /// Returns the rows. It may block.
    pub(super) fn read(&self) -> io::Result<Bytes> {
        match &self.stored {
            Stored::Memory(bytes) => Ok(bytes.clone()),
            Stored::Disk { file, at } => {
                let mut bytes = vec![0; self.length];
                read_exact_at(&**file, &mut bytes, *at).map(|()| bytes.into())
            }
        }
    }
}

impl Spill {
    /// Moves the rows of spools from memory to the file.
    pub(super) async fn take(&mut self, host: &Host, mut spools: Vec<&mut Spool>) -> io::Result<()> {
        if spools.iter().map(|spool| spool.held).sum::<usize>() < SPILLED_BYTES_MIN {
            return Ok(());
        }
        spools.iter_mut().for_each(|spool| spool.seal());
        let chunks: Vec<Chunk> = spools.iter().flat_map(|spool| &spool.chunks[spool.spilled..]).cloned().collect();
        let append = Spill { file: self.file.clone(), end: self.end }.append(host.clone(), chunks);
        // The task takes further batches while it waits. If the disk falls behind, only a write in place slows it down.
        let is_behind = spools.first().is_some_and(|spool| spool.memory.used.load(Relaxed) > 2 * spool.memory.limit);
        let file = if is_behind { append()? } else { on_thread(host, "s3 spill", append).await? };
        for spool in spools {
            for chunk in &mut spool.chunks[spool.spilled..] {
                chunk.stored = Stored::Disk { file: file.clone(), at: self.end };
                self.end += chunk.length as u64;
            }
            spool.spilled = spool.chunks.len();
            spool.release();
        }
        self.file = Some(file);
        Ok(())
    }

    fn append(mut self, host: Host, chunks: Vec<Chunk>) -> impl FnOnce() -> io::Result<Arc<dyn File>> {
        move || {
            let file = self.file.map_or_else(|| create(&host), Ok)?;
            for chunk in chunks {
                write_all_at(&*file, &chunk.read()?, self.end)?;
                self.end += chunk.length as u64;
            }
            Ok(file)
        }
    }
}

fn create(host: &Host) -> io::Result<Arc<dyn File>> {
    let path = std::env::temp_dir().join(format!("ottla-s3-sink-{:016x}", host.chance.below("spill", u64::MAX)));
    let file = host.disk.open(&path, Open::CreateNew)?;
    host.disk.remove_file(&path).map(|()| file)
}
