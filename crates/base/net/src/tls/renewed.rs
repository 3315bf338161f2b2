//! Certificates are read anew when their files change, without a restart. Connections that are open stay.

use super::settings::{Place, TlsSettings};
use super::{ClientTls, ServerTls, TlsError};
use ottla_host::disk::Disk;
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Time between two looks at the files.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// One end of encrypted connections, with the newest certificates that could be read.
pub struct Renewed<T> {
    initial: TlsSettings,
    open: fn(&dyn Disk, &TlsSettings) -> Result<T, TlsError>,
    /// Lock order: a leaf.
    state: Mutex<Option<State<T>>>,
}

struct State<T> {
    settings: TlsSettings,
    end: Arc<T>,
    files: Vec<Version>,
    looked: Monotonic,
    /// Why other nodes refuse this end, if they do.
    refusal: Option<TlsError>,
}

/// Length and time of the last change; None without a file.
type Version = Option<(u64, i64)>;

impl Renewed<ServerTls> {
    /// Makes the end of a server. Nothing is read before the first use.
    #[must_use]
    pub fn server(settings: TlsSettings) -> Renewed<ServerTls> {
        Renewed { initial: settings, open: ServerTls::open, state: Mutex::new(None) }
    }
}

impl Renewed<ClientTls> {
    /// Makes the end of a client. Nothing is read before the first use.
    #[must_use]
    pub fn client(settings: TlsSettings) -> Renewed<ClientTls> {
        Renewed { initial: settings, open: ClientTls::open, state: Mutex::new(None) }
    }
}

impl<T> Renewed<T> {
    /// Takes other settings for new connections, and returns whether they differ. Blocks while stores are read.
    ///
    /// # Errors
    /// A store cannot be used. The former settings stay.
    pub fn change(&self, host: &Host, settings: TlsSettings) -> Result<bool, TlsError> {
        let mut state = self.state.lock();
        if state.as_ref().map_or(&self.initial, |known| &known.settings) == &settings {
            return Ok(false);
        }
        *state = Some(self.read(host, settings)?);
        Ok(true)
    }

    /// Returns the end, made anew if a file has changed. Blocks while stores are read, which is rare and short.
    ///
    /// # Errors
    /// There was no usable store yet. If a later one cannot be used, that is logged, and the former stays.
    pub fn get(&self, host: &Host) -> Result<Arc<T>, TlsError> {
        let now = host.clock.monotonic();
        let mut state = self.state.lock();
        let Some(known) = &mut *state else {
            return Ok(state.insert(self.read(host, self.initial.clone())?).end.clone());
        };
        if now.since(known.looked) < LOOK_EVERY {
            return Ok(known.end.clone());
        }
        known.looked = now;
        let files = look(&*host.disk, &known.settings);
        if files != known.files {
            match self.read(host, known.settings.clone()) {
                // The files are read again at each look, because a certificate may only be too early.
                Ok(State { refusal: Some(error), .. }) if known.refusal.is_none() => {
                    tracing::error!(%error, "the former certificates stay; correct the files before this node restarts");
                }
                Ok(changed) => {
                    tracing::info!("certificates have changed and hold for new connections");
                    *known = changed;
                }
                Err(error) => {
                    known.files = files;
                    tracing::error!(%error, "changed certificates cannot be used: the former ones stay");
                }
            }
        }
        Ok(known.end.clone())
    }

    fn read(&self, host: &Host, settings: TlsSettings) -> Result<State<T>, TlsError> {
        // Before the stores are read: a change meanwhile is found by the next look.
        let files = look(&*host.disk, &settings);
        let end = Arc::new((self.open)(&*host.disk, &settings)?);
        let refusal = settings.check_between_nodes(host).err();
        Ok(State { settings, end, files, refusal, looked: host.clock.monotonic() })
    }
}

fn look(disk: &dyn Disk, settings: &TlsSettings) -> Vec<Version> {
    let stores = [&settings.keystore, &settings.truststore].into_iter().flatten();
    let paths = stores.filter_map(|store| match &store.place {
        Place::File { path, .. } => Some(path),
        Place::Inline(_) => None,
    });
    paths.map(|path| disk.stat(path).ok().flatten().map(|stat| (stat.len, stat.modified_ms))).collect()
}

impl<T> fmt::Debug for Renewed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TLS")
    }
}
