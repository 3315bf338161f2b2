//! Ctrl-C, which ends a query but not the shell around it.

use crate::failure::{Failure, While};
use ottla_host::real::{Runtime, stop_signal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The exit code after a signal.
pub(super) const INTERRUPTED: u8 = 130;

/// Whether the user wants the present statement to end. Ctrl-C again, or SIGTERM, ends the process.
#[derive(Default)]
pub(super) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    pub(super) fn listen() -> Result<Interrupt, Failure> {
        let doing = || "listen for signals".to_owned();
        let runtime = Runtime::start(1).during(doing)?;
        let mut next = runtime.block_on(async { stop_signal() }).during(doing)?;
        let interrupt = Interrupt::default();
        let raised = interrupt.0.clone();
        let listen = async move {
            while next.await != "SIGTERM" && !raised.swap(true, Ordering::Relaxed) {
                let Ok(later) = stop_signal() else { break };
                next = later;
            }
            std::process::exit(INTERRUPTED.into())
        };
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || runtime.block_on(listen)).during(doing)?;
        Ok(interrupt)
    }

    pub(super) fn is_raised(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn clear(&self) {
        self.0.store(false, Ordering::Relaxed);
    }
}
