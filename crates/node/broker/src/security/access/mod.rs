//! What clients may do: the authorization of their requests, and their quotas.

mod denials;
pub(crate) mod quotas;

use crate::cluster::Cluster;
use crate::security::authentication::Encryption;
use denials::Denials;
use ottla_host::WallClock;
use ottla_metadata::acl::{Acl, Asker, Authorizer, Operation, Principal, Resource, ResourceType, Verdict};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use quotas::Quotas;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The sender of a request.
pub(crate) trait Caller {
    /// Returns the caller's principal.
    fn principal(&self) -> &Principal;

    /// Returns the caller's address.
    fn ip(&self) -> IpAddr;

    /// Returns whether the request is internal to this node and needs no authorization. Never true for a network
    /// connection.
    fn is_this_node(&self) -> bool;
}

impl<T: Caller> Caller for Arc<T> {
    fn principal(&self) -> &Principal {
        T::principal(self)
    }

    fn ip(&self) -> IpAddr {
        T::ip(self)
    }

    fn is_this_node(&self) -> bool {
        T::is_this_node(self)
    }
}

/// The handle to the rights and quotas of clients.
pub(crate) struct Access {
    cluster: Arc<Cluster>,
    pub(crate) quotas: Quotas,
    /// Connections accepted so far.
    connections: AtomicU64,
    /// Whether this node has seen all ACLs that there were when it joined. Never false again.
    is_loaded: AtomicBool,
    /// Lock order: a leaf.
    denials: Mutex<Denials>,
    /// Lock order: a leaf.
    tls_listeners: Mutex<Vec<Arc<Encryption>>>,
}

impl Access {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Access {
        Access {
            cluster: cluster.clone(),
            quotas: Quotas::new(cluster.clone()),
            connections: AtomicU64::new(0),
            is_loaded: AtomicBool::new(false),
            denials: Mutex::default(),
            tls_listeners: Mutex::default(),
        }
    }

    pub(crate) fn add_tls_listener(&self, tls: Arc<Encryption>) {
        self.tls_listeners.lock().push(tls);
    }

    pub(crate) fn tls_listeners(&self) -> Vec<Arc<Encryption>> {
        self.tls_listeners.lock().clone()
    }

    /// Returns when the certificate of each TLS listener expires. A changed certificate file is reloaded first.
    pub(crate) fn certificates(&self) -> Vec<(String, WallClock)> {
        let expiry = |tls: &Arc<Encryption>| Some((tls.listener.name.clone(), tls.expires(&self.cluster.host)?));
        self.tls_listeners().iter().filter_map(expiry).collect()
    }

    /// Returns the number of a connection that is accepted now: higher than that of any before, and never 0.
    pub(crate) fn number_connection(&self) -> u64 {
        self.connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns whether `caller` may do `operation` on `resource`; all may where no authorizer is configured. A denial
    /// is logged.
    pub(crate) fn allows(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(authorizer) = &self.cluster.config.authorizer else { return true };
        let denial = self.check(authorizer, caller, operation, resource);
        if let Err(reason) = &denial {
            self.log_denial(caller, operation, resource, reason);
        }
        denial.is_ok()
    }

    /// Like [`Access::allows`], but does not log a denial. Use it to filter listings, or when one of several permissions is
    /// enough.
    pub(crate) fn shows(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(authorizer) = &self.cluster.config.authorizer else { return true };
        self.check(authorizer, caller, operation, resource).is_ok()
    }

    /// Returns whether `caller` may write to any topic, existing or not (KIP-679).
    pub(crate) fn may_write_some_topic(&self, caller: &impl Caller) -> bool {
        let Some(authorizer) = &self.cluster.config.authorizer else { return true };
        let asker = asker(caller);
        caller.is_this_node()
            || authorizer.is_super(&asker)
            || (self.has_loaded_acls()
                && authorizer.allows_some(self.cluster.image().acls(), &asker, Operation::Write, ResourceType::Topic))
    }

    /// Returns the error code for a denied cluster request. Until the ACLs are loaded the decision is unknown, so
    /// brokers and controllers get a code that makes them retry.
    pub(crate) fn cluster_denial(&self) -> ErrorCode {
        match self.has_loaded_acls() {
            true => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            false => ErrorCode::UNKNOWN_SERVER_ERROR,
        }
    }

    fn check(
        &self,
        authorizer: &Authorizer,
        caller: &impl Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Reason> {
        let asker = asker(caller);
        if caller.is_this_node() || authorizer.is_super(&asker) {
            return Ok(());
        }
        if !self.has_loaded_acls() {
            return Err(Reason::NotLoaded);
        }
        let image = self.cluster.image();
        match authorizer.decide(image.acls(), &asker, operation, resource) {
            Verdict::SuperUser | Verdict::Allowed(_) | Verdict::Default(true) => Ok(()),
            Verdict::Denied(acl) => Err(Reason::Acl(acl.clone())),
            Verdict::Default(false) => Err(Reason::NoAcl),
        }
    }

    /// Returns whether the ACLs are known. Listeners for clients open later, those for other controllers earlier.
    fn has_loaded_acls(&self) -> bool {
        let is_loaded = &self.is_loaded;
        if !is_loaded.load(Ordering::Relaxed) && self.cluster.control.has_caught_up() {
            is_loaded.store(true, Ordering::Relaxed);
        }
        is_loaded.load(Ordering::Relaxed)
    }

    fn log_denial(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>, reason: &Reason) {
        let (kind, name) = resource.parts();
        let (principal, host) = (caller.principal(), caller.ip().to_canonical());
        // Names come from the client: quotes show where one ends, and escapes keep it on its line.
        let denied =
            format!("{principal:?} from {host} may not {operation} {kind} {name:?}", principal = principal.as_str());
        if self.denials.lock().is_news(self.cluster.host.clock.monotonic(), &denied) {
            tracing::info!("denied: {denied}: {reason}");
        }
    }
}

fn asker(caller: &impl Caller) -> Asker<'_> {
    Asker { principal: caller.principal(), host: caller.ip().to_canonical() }
}

/// Why something is denied.
#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error("the access control lists are not loaded yet")]
    NotLoaded,
    #[error("no ACL allows it")]
    NoAcl,
    #[error("an ACL on {} {} {:?} denies {} to {} from {}", .0.pattern_type, .0.resource_type, .0.name, .0.operation, .0.principal, .0.host)]
    Acl(Acl),
}
