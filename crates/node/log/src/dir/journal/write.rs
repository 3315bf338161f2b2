//! The journal's thread: it writes blocks, reports durable log ends to the logs, and settles full sections.

use super::block::{Block, Touched, UNIT};
use super::replay::Found;
use super::section::{Full, SECTIONS, Sections};
use super::{Journal, State, WAITING_LOW};
use crate::dir::LogDir;
use crate::dir::sync::DESCRIPTOR_PAUSE;
use ottla_host::File;
use ottla_host::disk::{Open, write_all_at};
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::Shortage;
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

/// Buffers kept for reuse.
const SPARE_MAX: usize = 2;
/// Minimum size of a section in bytes: two blocks of maximum size.
const SECTION_MIN: u64 = 2 * (super::BLOCK_MAX + UNIT) as u64;

impl Journal {
    /// Opens the journal of a directory with sections of `section_bytes`. If necessary, creates the file and fills it
    /// with zeros, so that later writes change no file system metadata. Entries from an earlier use were replayed when
    /// the directory was opened.
    pub(crate) fn open(dir: &Arc<LogDir>, found: Found, section_bytes: u64) -> io::Result<Arc<Journal>> {
        let size = section_bytes.max(SECTION_MIN).next_multiple_of(UNIT as u64);
        let file = dir.disk().open(&dir.path().join(super::JOURNAL), Open::Durable)?;
        if file.len()? != size * SECTIONS {
            // A part of a journal is of no use, and would keep the disk full.
            fill(&*file, size * SECTIONS).inspect_err(|_| drop(file.clear()))?;
        }
        // Sync the directory entry too, even if an earlier process created the file. Otherwise a power loss could
        // remove the journal, and acknowledged records with it.
        dir.disk().sync_dir(dir.path())?;
        let first = found.last + 1;
        let state = State {
            filling: Block::new(first),
            waiting: VecDeque::new(),
            spare: Vec::new(),
            writing: false,
            next_number: first + 1,
            failed: false,
            for_room: Vec::new(),
        };
        Ok(Arc::new(Journal {
            lane: format!("journal {}", dir.path().display()),
            dir: Arc::downgrade(dir),
            file,
            durable: AtomicU64::new(found.last),
            state: Mutex::new(state),
            sections: Mutex::new(Sections::new(size, found.section + 1, found.last)),
        }))
    }

    /// Writes all waiting blocks. Runs on the journal's thread, and never twice at once.
    pub(super) fn write_all(self: &Arc<Journal>) {
        while let Some(mut block) = self.take() {
            match self.write(&mut block) {
                Ok(()) => self.complete(block),
                Err(error) if lacks_descriptors(&error) => return self.write_later(block, &error),
                Err(error) => return self.fail(&error),
            }
        }
    }

    /// Puts an unwritten block back in front of the others. `writing` stays set, so no append wakes the thread earlier.
    fn write_later(self: &Arc<Journal>, block: Block, error: &io::Error) {
        self.state().waiting.push_front(block);
        let Some(dir) = self.dir.upgrade() else { return };
        dir.fail_unless_full("recycle the journal", error);
        let journal = Arc::clone(self);
        let host = dir.host().clone();
        let retry = async move {
            host.sleep(DESCRIPTOR_PAUSE).await;
            journal.wake();
        };
        dir.host().tasks.spawn("journal retry", Box::pin(retry));
    }

    /// Returns the next block to write. If it returns None, the next append has to wake the journal's thread again.
    fn take(&self) -> Option<Block> {
        let mut state = self.state();
        if state.waiting.is_empty() && !state.filling.is_empty() {
            self.next_block(&mut state);
        }
        let block = state.waiting.pop_front();
        state.writing = block.is_some();
        let has_room = state.waiting.len() <= WAITING_LOW;
        let woken = if has_room { std::mem::take(&mut state.for_room) } else { Vec::new() };
        drop(state);
        woken.into_iter().for_each(|wake| wake());
        block
    }

    fn write(self: &Arc<Journal>, block: &mut Block) -> io::Result<()> {
        let settled = self.sections().settled();
        let number = block.number;
        let mut touched = std::mem::take(&mut block.touched);
        let bytes = block.seal(settled);
        if self.sections().is_full_for(bytes.len() as u64) {
            let is_needed = self.sections().next_is_needed();
            if is_needed && let Err(error) = self.settle_full() {
                block.touched = touched;
                return Err(error);
            }
            self.sections().advance();
            self.settle_behind();
        }
        let at = self.sections().place(number, bytes.len() as u64, &mut touched);
        write_all_at(&*self.file, bytes, at)
    }

    fn complete(&self, block: Block) {
        self.durable.store(block.number, Ordering::Release);
        for completion in &block.completions {
            if let Some(log) = completion.log.upgrade() {
                log.journalled_to(completion.end, completion.generation);
            }
        }
        let mut state = self.state();
        if state.spare.len() < SPARE_MAX {
            state.spare.push(block);
        }
    }

    /// Handles an I/O error. Nothing more is acknowledged, because it is unknown which entries are durable.
    fn fail(&self, error: &io::Error) {
        let mut state = self.state();
        state.failed = true;
        state.writing = false;
        let woken = std::mem::take(&mut state.for_room);
        drop(state);
        if let Some(dir) = self.dir.upgrade() {
            dir.sync_failed(error);
        }
        woken.into_iter().for_each(|wake| wake());
    }

    /// Syncs the files that the full sections refer to, so that the sections can be overwritten.
    fn settle_full(&self) -> io::Result<()> {
        let Some(Full { last, touched }) = self.sections().all_full() else { return Ok(()) };
        let Some(dir) = self.dir.upgrade() else { return Ok(()) };
        for group in touched.chunks(open_max(&dir)) {
            let (files, dirs) = files_of(&dir, group)?;
            files.into_iter().try_for_each(|file| file.sync())?;
            dir.sync_dirs(&dirs)?;
        }
        dir.check_syncs().map_err(io::Error::other)?;
        touched.iter().for_each(|touched| touched.file.note_entry_synced());
        self.sections().settle(last);
        Ok(())
    }

    /// Starts to sync the files that the full sections refer to, while the journal's thread continues to write.
    fn settle_behind(self: &Arc<Journal>) {
        let Some(dir) = self.dir.upgrade() else { return };
        let Some(Full { last, touched }) = self.sections().all_full() else { return };
        if planted::active(Bug::EarlyRecycle) {
            return self.sections().settle(last);
        }
        let journal = Arc::clone(self);
        let tasks = Arc::clone(&dir.host().tasks);
        let work = async move {
            for group in touched.chunks(open_max(&dir)) {
                let (files, dirs) = match files_of(&dir, group) {
                    Ok(found) => found,
                    // The journal's thread settles the sections before it overwrites one.
                    Err(error) if lacks_descriptors(&error) => return,
                    Err(error) => return journal.fail(&error),
                };
                let (through, dirs) = (ottla_wire::ids::Offset(0), dirs.into_iter().collect());
                let mut flush = [crate::dir::Flush { through, files, dirs, entries: None }];
                if dir.sync(&mut flush).await.is_err() {
                    return;
                }
            }
            touched.iter().for_each(|touched| touched.file.note_entry_synced());
            journal.sections().settle(last);
        };
        tasks.spawn("journal settle", Box::pin(work));
    }

    /// Marks all entries as settled at a clean shutdown, so that nothing is replayed. Call it after all logs are closed
    /// and synced. It blocks until the mark is written.
    pub(crate) fn close(&self) -> io::Result<()> {
        let last = self.sections().last();
        let number = {
            let mut state = self.state();
            if state.failed || !state.waiting.is_empty() || !state.filling.is_empty() {
                return Ok(());
            }
            state.failed = true;
            state.filling.number
        };
        self.sections().settle(last);
        let mut block = Block::new(number);
        let bytes = block.seal(number);
        let mut sections = self.sections();
        if sections.is_full_for(bytes.len() as u64) {
            sections.advance();
        }
        let at = sections.place(number, bytes.len() as u64, &mut Vec::new());
        write_all_at(&*self.file, bytes, at)
    }
}

fn lacks_descriptors(error: &io::Error) -> bool {
    Shortage::of(error) == Some(Shortage::Descriptors)
}

/// Returns the number of files that are opened and synced together.
fn open_max(dir: &LogDir) -> usize {
    (dir.host().reserves.descriptors().work / 8).max(1)
}

type Files = (Vec<Arc<dyn File>>, BTreeSet<std::path::PathBuf>);

/// Returns the segment files that still exist, and the directories whose entries may not be synced.
fn files_of(dir: &LogDir, touched: &[Touched]) -> io::Result<Files> {
    let (mut files, mut dirs) = (Vec::new(), BTreeSet::new());
    for Touched { file, .. } in touched {
        match file.open() {
            Ok(file) => files.push(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        if !file.entry_is_synced()
            && let Some(path) = file.directory()
            && dir.disk().stat(&path)?.is_some()
        {
            dirs.insert(path);
            dirs.insert(dir.path().to_owned());
        }
    }
    Ok((files, dirs))
}

/// Fills the file with zeros up to `len`.
fn fill(file: &dyn File, len: u64) -> io::Result<()> {
    let zeros = vec![0; super::BLOCK_MAX + UNIT];
    let start = zeros.as_ptr().align_offset(UNIT);
    let zeros = &zeros[start..start + super::BLOCK_MAX];
    file.clear()?;
    let mut at = 0;
    while at < len {
        let part = usize::try_from(len - at).unwrap_or(zeros.len()).min(zeros.len());
        write_all_at(file, &zeros[..part], at)?;
        at += part as u64;
    }
    file.sync()
}
