//! Progress of opening the logs at startup, which tasks can wait for.

use ottla_host::Watched;

/// ```text
/// Running ──────────────► Open
///    └────► Leaving ────► Abandoned
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Logs are being opened.
    Running,
    /// The broker is stopping. Opens in progress finish, and no more start.
    Leaving,
    /// The broker is stopping, and no thread is opening logs.
    Abandoned,
    /// Every log is open or has failed to open.
    Open,
}

/// The broker stops before all partitions are open.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Abandoned;

/// Progress of opening the logs found at startup.
pub(super) struct Opening(Watched<Phase>);

impl Default for Opening {
    fn default() -> Opening {
        Opening(Watched::new(Phase::Running))
    }
}

impl Opening {
    /// Returns whether every log is open or has failed to open.
    pub(super) fn is_done(&self) -> bool {
        self.0.get() == Phase::Open
    }

    /// Returns whether shutdown has stopped the opening of logs.
    pub(super) fn is_abandoned(&self) -> bool {
        matches!(self.0.get(), Phase::Leaving | Phase::Abandoned)
    }

    /// Stops opening logs at shutdown. Has no effect if all are open.
    pub(super) fn abandon(&self) {
        self.0.change(|phase| match phase {
            Phase::Running => Phase::Leaving,
            Phase::Leaving | Phase::Abandoned | Phase::Open => phase,
        });
    }

    /// Records that no thread is opening logs any more.
    pub(super) fn end(&self) {
        self.0.change(|phase| match phase {
            Phase::Running | Phase::Open => Phase::Open,
            Phase::Leaving | Phase::Abandoned => Phase::Abandoned,
        });
    }

    /// Waits until every log is open.
    pub(super) async fn done(&self) -> Result<(), Abandoned> {
        match self.0.until(|phase| phase != Phase::Running).await {
            Phase::Open => Ok(()),
            Phase::Running | Phase::Leaving | Phase::Abandoned => Err(Abandoned),
        }
    }

    /// Waits until no thread opens logs any more.
    pub(super) async fn ended(&self) {
        self.0.until(|phase| matches!(phase, Phase::Open | Phase::Abandoned)).await;
    }
}
