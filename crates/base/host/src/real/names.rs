//! The host names of a node's peers, and the addresses that they had last.
//!
//! A name server may fail or hang while all nodes are healthy, as Docker's does while its daemon restarts. So a connection to a peer
//! asks the resolver, and takes the last known addresses of the name if the lookup fails or is late. A lookup cannot be
//! cancelled. Therefore a name has at most one at a time, on threads that do nothing else.
//!
//! A remembered address may meanwhile belong to another machine, and the name of a stopped container fails just as a name server
//! does. The quorum checks its cluster id, and fences a stopped broker within seconds. No such check would keep a producer or a
//! sink from writing to that other machine, so other names have no fallback. A [`Fallback`] ends its connection if the name moves.

use super::control;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::watch;

/// How long after its start a lookup is awaited if the name has known addresses.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);
/// The same for the links of the quorum, and for a name whose last lookup has failed.
const SHORT_LOOKUP_WAIT: Duration = Duration::from_millis(50);
/// The time between two lookups that only check a [`Fallback`].
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const NAMES_MAX: usize = 4096;
const THREADS_MAX: usize = 16;
const STACK_BYTES: usize = 512 << 10;

/// The names of this process. All its runtimes share what one of them has learned.
pub(super) static NAMES: LazyLock<Arc<NameCache>> =
    LazyLock::new(|| NameCache::new(Box::new(|name| Ok((name, 0).to_socket_addrs()?.collect()))));

type Resolver = Box<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;
type NameEntry = Arc<watch::Sender<NameState>>;

/// Looks names up, and remembers their addresses.
pub(super) struct NameCache {
    resolver: Resolver,
    /// Lock order: before that of an entry.
    table: Mutex<NameTable>,
}

#[derive(Default)]
struct NameTable {
    entries: BTreeMap<String, NameEntry>,
    /// The lookups that wait for a thread.
    queue: VecDeque<(String, NameEntry)>,
    threads: usize,
}

struct NameState {
    /// The result of the last successful lookup, with the port 0.
    addresses: Vec<SocketAddr>,
    /// The error of the last lookup that has ended.
    error: Option<io::Error>,
    /// The start of the last lookup.
    begun: Instant,
    is_pending: bool,
    /// The number of successful lookups.
    successes: u64,
}

/// The addresses of a name.
pub(super) struct NameAddresses {
    pub(super) addresses: Vec<SocketAddr>,
    /// Set if the addresses are only remembered.
    fallback: Option<Fallback>,
}

/// The use of remembered addresses, until a lookup of their name succeeds.
pub(super) struct Fallback {
    cache: Arc<NameCache>,
    name: String,
    entry: NameEntry,
    successes: u64,
}

/// Looks up the name of another node of this process's cluster. While later lookups fail, connections use its last addresses.
///
/// # Errors
/// The name has never been resolved.
pub async fn resolve_peer(name: &str) -> io::Result<()> {
    NAMES.table.lock().add(name)?;
    NAMES.resolve(name, 0).await.map(drop)
}

impl NameCache {
    fn new(resolver: Resolver) -> Arc<NameCache> {
        Arc::new(NameCache { resolver, table: Mutex::default() })
    }

    pub(super) async fn connect(self: &Arc<Self>, host: &str, port: u16) -> io::Result<(TcpStream, Option<Fallback>)> {
        let NameAddresses { addresses, fallback } = self.resolve(host, port).await?;
        Ok((TcpStream::connect(&addresses[..]).await?, fallback))
    }

    pub(super) async fn resolve(self: &Arc<Self>, host: &str, port: u16) -> io::Result<NameAddresses> {
        let Some(entry) = self.table.lock().entries.get(host).cloned() else {
            let addresses = tokio::net::lookup_host((host, port)).await?.collect();
            return Ok(NameAddresses { addresses, fallback: None });
        };
        let successes = entry.borrow().successes;
        self.look_up(host, &entry)?;
        wait_for_lookup(entry.subscribe()).await;
        let state = entry.borrow();
        if let Some(error) = state.error.as_ref().filter(|_| state.addresses.is_empty()) {
            let described = || io::Error::new(error.kind(), error.to_string());
            return Err(error.raw_os_error().map_or_else(described, io::Error::from_raw_os_error));
        }
        let mut addresses = state.addresses.clone();
        addresses.iter_mut().for_each(|address| address.set_port(port));
        let fallback = (state.successes == successes).then(|| Fallback {
            cache: self.clone(),
            name: host.to_owned(),
            entry: entry.clone(),
            successes,
        });
        Ok(NameAddresses { addresses, fallback })
    }

    /// Starts a lookup, unless the name has one that has not ended.
    fn look_up(self: &Arc<Self>, name: &str, entry: &NameEntry) -> io::Result<()> {
        let mut table = self.table.lock();
        if entry.borrow().is_pending {
            return Ok(());
        }
        if table.threads < THREADS_MAX {
            let cache = self.clone();
            std::thread::Builder::new()
                .name("resolver".to_owned())
                .stack_size(STACK_BYTES)
                .spawn(move || cache.work())?;
            table.threads += 1;
        }
        entry.send_modify(|state| {
            state.is_pending = true;
            state.begun = Instant::now();
        });
        table.queue.push_back((name.to_owned(), entry.clone()));
        Ok(())
    }

    fn work(&self) {
        while let Some((name, entry)) = self.next_lookup() {
            let result = (self.resolver)(&name);
            if let Err(error) = &result
                && entry.borrow().is_resolved()
            {
                tracing::warn!(name, %error, "a host name cannot be resolved, so its last addresses are used");
            }
            entry.send_modify(|state| state.finish(result));
        }
    }

    /// Returns None if the calling thread has to end.
    fn next_lookup(&self) -> Option<(String, NameEntry)> {
        let mut table = self.table.lock();
        let next = table.queue.pop_front();
        table.threads -= usize::from(next.is_none());
        next
    }
}

/// Waits for the end of the lookup, or only for a short time if the name has known addresses.
async fn wait_for_lookup(mut changes: watch::Receiver<NameState>) {
    let deadline = changes.borrow().wait_deadline();
    // A later lookup may begin before this task runs again, so any result ends the wait.
    let ended = async {
        if changes.borrow_and_update().is_pending {
            drop(changes.changed().await);
        }
    };
    match deadline {
        Some(deadline) => drop(tokio::time::timeout_at(deadline.into(), ended).await),
        None => ended.await,
    }
}

impl NameTable {
    /// A full table forgets the name that was looked up least recently.
    fn add(&mut self, name: &str) -> io::Result<()> {
        if self.entries.contains_key(name) {
            return Ok(());
        }
        if self.entries.len() >= NAMES_MAX {
            let idle = self.entries.iter().filter(|(_, entry)| !entry.borrow().is_pending);
            let oldest = idle.min_by_key(|(_, entry)| entry.borrow().begun).map(|(name, _)| name.clone());
            self.entries.remove(&oldest.ok_or_else(|| io::Error::other("too many host names wait for the resolver"))?);
        }
        let state =
            NameState { addresses: Vec::new(), error: None, begun: Instant::now(), is_pending: false, successes: 0 };
        self.entries.insert(name.to_owned(), Arc::new(watch::Sender::new(state)));
        Ok(())
    }
}

impl NameState {
    fn is_resolved(&self) -> bool {
        self.error.is_none() && !self.addresses.is_empty()
    }

    fn wait_deadline(&self) -> Option<Instant> {
        let wait = if self.error.is_some() || control::is_calling() { SHORT_LOOKUP_WAIT } else { LOOKUP_WAIT };
        (!self.addresses.is_empty()).then(|| self.begun + wait)
    }

    fn finish(&mut self, result: io::Result<Vec<SocketAddr>>) {
        self.is_pending = false;
        match result {
            Ok(addresses) => {
                self.addresses = addresses;
                self.error = None;
                self.successes += 1;
            }
            Err(error) => self.error = Some(error),
        }
    }
}

impl Fallback {
    /// Returns whether a lookup has confirmed `peer`, and starts a further lookup if none has succeeded yet.
    ///
    /// # Errors
    /// The name has other addresses now, so the connection has to end.
    pub(super) fn is_confirmed(&self, peer: IpAddr) -> io::Result<bool> {
        let state = self.entry.borrow();
        if state.successes == self.successes {
            let is_due = state.begun.elapsed() >= CHECK_INTERVAL;
            drop(state);
            if is_due {
                // After a failure to start a thread, the next check tries again.
                drop(self.cache.look_up(&self.name, &self.entry));
            }
            return Ok(false);
        }
        if state.addresses.iter().any(|address| address.ip().to_canonical() == peer) {
            return Ok(true);
        }
        Err(io::Error::new(io::ErrorKind::ConnectionAborted, format!("{} no longer has the address {peer}", self.name)))
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, Mutex, NameCache, SocketAddr, io};
    use std::sync::mpsc::{Sender, channel};

    /// Returns a cache whose lookups each wait for one message: an address, or an empty text for a failure.
    fn scripted(results: &[&'static str]) -> (Arc<NameCache>, Sender<&'static str>) {
        let (sender, receiver) = channel::<&str>();
        results.iter().for_each(|result| sender.send(result).unwrap());
        let receiver = Mutex::new(receiver);
        let resolver = move |_: &str| {
            let ip =
                receiver.lock().recv().unwrap_or_default().parse().map_err(|_| io::Error::other("no name server"))?;
            Ok(vec![SocketAddr::new(ip, 0)])
        };
        let cache = NameCache::new(Box::new(resolver));
        cache.table.lock().add("kafka").unwrap();
        (cache, sender)
    }

    async fn address(cache: &Arc<NameCache>, port: u16) -> String {
        cache.resolve("kafka", port).await.map_or_else(|error| error.to_string(), |it| it.addresses[0].to_string())
    }

    #[tokio::test]
    async fn failed_lookup_gives_the_last_addresses_for_any_port() {
        let (cache, _resolver) = scripted(&["", "10.0.0.1", ""]);
        for (port, expected) in [(1, "no name server"), (1, "10.0.0.1:1"), (2, "10.0.0.1:2")] {
            assert_eq!(address(&cache, port).await, expected);
        }
    }

    #[tokio::test]
    async fn name_of_no_peer_is_not_remembered() {
        let (cache, _resolver) = scripted(&[]);
        assert!(cache.resolve("localhost", 1).await.unwrap().fallback.is_none());
        assert_eq!(Vec::from_iter(cache.table.lock().entries.keys()), ["kafka"]);
    }

    #[tokio::test]
    async fn hanging_lookup_holds_one_thread_and_no_connection() {
        let (cache, _resolver) = scripted(&["10.0.0.1"]);
        for _ in 0..100 {
            assert_eq!(address(&cache, 1).await, "10.0.0.1:1");
        }
        assert!(cache.table.lock().threads <= 2 && cache.table.lock().queue.len() <= 1);
    }

    #[tokio::test]
    async fn remembered_address_is_given_up_when_the_name_returns_with_another() {
        let (cache, resolver) = scripted(&["10.0.0.1"]);
        assert!(cache.resolve("kafka", 1).await.unwrap().fallback.is_none());
        let fallback = cache.resolve("kafka", 1).await.unwrap().fallback.unwrap();
        assert!(!fallback.is_confirmed([10, 0, 0, 1].into()).unwrap());
        resolver.send("10.0.0.2").unwrap();
        fallback.entry.subscribe().wait_for(|state| state.successes == 2).await.unwrap();
        let error = fallback.is_confirmed([10, 0, 0, 1].into()).unwrap_err();
        assert_eq!(error.to_string(), "kafka no longer has the address 10.0.0.1");
        assert!(fallback.is_confirmed([10, 0, 0, 2].into()).unwrap());
    }
}
