//! The descriptors and the memory of a simulated process, which can run out.

use ottla_host::reserves::{ProcessLimits, Shortage};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

/// The limits of a machine's process, and its use of them.
pub struct SimLimits(Mutex<Usage>);

struct Usage {
    /// Counts the processes of the machine. The descriptors of earlier ones do not count.
    life: u64,
    descriptors: usize,
    descriptors_max: usize,
    /// Bytes that were read from sockets and are still in the readers' buffers.
    memory_bytes: usize,
    memory_bytes_max: usize,
}

/// An open file or socket.
pub(crate) struct Descriptor {
    limits: Arc<SimLimits>,
    life: u64,
    buffered: usize,
}

impl SimLimits {
    pub(crate) fn new() -> Arc<SimLimits> {
        let usage =
            Usage { life: 0, descriptors: 0, descriptors_max: 1 << 20, memory_bytes: 0, memory_bytes_max: 2 << 30 };
        Arc::new(SimLimits(Mutex::new(usage)))
    }

    /// Sets the number of open files and sockets from which on another one fails with EMFILE.
    pub fn set_descriptors(&self, limit: usize) {
        self.0.lock().descriptors_max = limit;
    }

    /// Sets the memory of the process. The run fails if the read buffers of its sockets hold more.
    pub fn set_memory_bytes(&self, limit: usize) {
        self.0.lock().memory_bytes_max = limit;
    }

    pub(crate) fn restart(&self) {
        let mut usage = self.0.lock();
        *usage = Usage { life: usage.life + 1, descriptors: 0, memory_bytes: 0, ..*usage };
    }

    pub(crate) fn open(self: &Arc<Self>) -> io::Result<Descriptor> {
        let mut usage = self.0.lock();
        if usage.descriptors >= usage.descriptors_max {
            return Err(Shortage::Descriptors.into());
        }
        usage.descriptors += 1;
        Ok(Descriptor { limits: self.clone(), life: usage.life, buffered: 0 })
    }
}

#[expect(clippy::misnamed_getters, reason = "the trait returns limits, and the fields of these names count the use")]
impl ProcessLimits for SimLimits {
    fn descriptors(&self) -> usize {
        self.0.lock().descriptors_max
    }

    fn memory_bytes(&self) -> usize {
        self.0.lock().memory_bytes_max
    }

    /// The file takes real memory here.
    fn ballast_bytes_max(&self) -> u64 {
        128 << 10
    }
}

impl Descriptor {
    /// Notes the bytes that the reader of this socket has kept from its earlier reads.
    pub(crate) fn set_buffered(&mut self, bytes: usize) {
        let mut usage = self.limits.0.lock();
        if usage.life == self.life {
            usage.memory_bytes = usage.memory_bytes + bytes - std::mem::replace(&mut self.buffered, bytes);
            assert!(usage.memory_bytes <= usage.memory_bytes_max, "the process is out of memory");
        }
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        let mut usage = self.limits.0.lock();
        if usage.life == self.life {
            usage.descriptors -= 1;
            usage.memory_bytes -= self.buffered;
        }
    }
}
