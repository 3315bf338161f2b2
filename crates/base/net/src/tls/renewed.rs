//! Certificates are read anew when their files change, without a restart. Connections that are open stay.

use super::mutual::{OpenStores, Refusals};
use super::settings::{Place, TlsSettings};
use super::{ClientTls, ServerTls, TlsError, Untrusted};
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
    stores: fn(&T) -> &OpenStores,
    /// Lock order: a leaf.
    state: Mutex<Option<State<T>>>,
}

struct State<T> {
    settings: TlsSettings,
    end: Arc<T>,
    /// The files at the last attempt to read them.
    files: Vec<Version>,
    looked: Monotonic,
    by_nodes: Refusals,
    /// Why `end` is not what the files hold now.
    refused_renewal: Option<TlsError>,
}

/// Length and time of the last change; None without a file.
type Version = Option<(u64, i64)>;

impl Renewed<ServerTls> {
    /// Makes the end of a server. Nothing is read before the first use.
    #[must_use]
    pub fn server(settings: TlsSettings) -> Renewed<ServerTls> {
        Renewed { initial: settings, open: ServerTls::open, stores: |end| &end.stores, state: Mutex::new(None) }
    }
}

impl Renewed<ClientTls> {
    /// Makes the end of a client. Nothing is read before the first use.
    #[must_use]
    pub fn client(settings: TlsSettings) -> Renewed<ClientTls> {
        Renewed { initial: settings, open: ClientTls::open, stores: |end| &end.stores, state: Mutex::new(None) }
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
        self.with_state(host, |known| {
            if known.is_due(host) {
                self.renew(host, known);
            }
            known.end.clone()
        })
    }

    /// Looks at the files now, and returns why their content is not in use. A restart would load it. Blocks.
    pub fn refused_renewal(&self, host: &Host) -> Option<TlsError> {
        let refused = self.with_state(host, |known| {
            self.renew(host, known);
            known.refused_renewal.clone()
        });
        refused.unwrap_or_else(Some)
    }

    /// Returns why a node with the same truststore would refuse the end that is in use.
    pub fn refusal_by_nodes(&self) -> Option<Untrusted> {
        self.state.lock().as_ref()?.by_nodes.beyond(&Refusals::default()).cloned()
    }

    /// Returns the end that other settings would give, without taking it. Blocks.
    ///
    /// # Errors
    /// A store cannot be used, or other nodes would no longer accept this one.
    pub fn preview(&self, host: &Host, settings: TlsSettings) -> Result<Arc<T>, TlsError> {
        let next = self.read(host, settings)?;
        Ok(self.with_state(host, |known| self.successor(known, next))??.end)
    }

    fn with_state<R>(&self, host: &Host, work: impl FnOnce(&mut State<T>) -> R) -> Result<R, TlsError> {
        let mut state = self.state.lock();
        Ok(work(match &mut *state {
            Some(known) => known,
            empty => empty.insert(self.read(host, self.initial.clone())?),
        }))
    }

    fn renew(&self, host: &Host, known: &mut State<T>) {
        let is_due = known.is_due(host);
        if is_due {
            known.looked = host.clock.monotonic();
        }
        let files = look(&*host.disk, &known.settings);
        // Refused files are tried again, because a certificate may only be too early, or a file may only lack a permission.
        let is_retried = is_due && known.refused_renewal.is_some();
        if files == known.files && !is_retried {
            return;
        }
        known.files = files;
        match self.read(host, known.settings.clone()).and_then(|next| self.successor(known, next)) {
            Ok(next) => {
                tracing::info!("certificates have changed and hold for new connections");
                *known = next;
            }
            Err(error) if known.refused_renewal.as_ref() == Some(&error) => {}
            Err(error) => {
                tracing::error!(%error, "changed certificates cannot be used: the former ones stay; correct the files before a restart");
                known.refused_renewal = Some(error);
            }
        }
    }

    /// Returns `next` unless it would shut this node out of its cluster.
    fn successor(&self, former: &State<T>, next: State<T>) -> Result<State<T>, TlsError> {
        let Some((checks, store)) = next.settings.between_nodes.as_ref().zip(next.settings.keystore.as_ref()) else {
            return Ok(next);
        };
        if let Some(refusal) = next.by_nodes.beyond(&former.by_nodes) {
            return Err(store.error(format!("nodes with this truststore refuse its certificate: {refusal}")));
        }
        if checks.keeps_subject && !(self.stores)(&next.end).keys.keeps_subjects_of(&(self.stores)(&former.end).keys) {
            let reason = "its subject has changed, and the rights of this node depend on that; keep the subject, or give \
                          the new one those rights and restart";
            return Err(store.error(reason.to_owned()));
        }
        Ok(next)
    }

    fn read(&self, host: &Host, settings: TlsSettings) -> Result<State<T>, TlsError> {
        // Before the stores are read: a change meanwhile is found by the next look.
        let files = look(&*host.disk, &settings);
        let end = Arc::new((self.open)(&*host.disk, &settings)?);
        let judge = |checks| (self.stores)(&end).refusals(checks, host.clock.wall().0 / 1000);
        let by_nodes = settings.between_nodes.as_ref().map(judge).unwrap_or_default();
        Ok(State { settings, end, files, by_nodes, refused_renewal: None, looked: host.clock.monotonic() })
    }
}

impl<T> State<T> {
    fn is_due(&self, host: &Host) -> bool {
        host.clock.monotonic().since(self.looked) >= LOOK_EVERY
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
