//! Authorization of requests.

mod denials;

use crate::cx::Cx;
use denials::Denials;
use ottla_metadata::acl::{Acl, Asker, Authorizer, ResourceType, Verdict};
pub(crate) use ottla_metadata::acl::{Operation, Principal, Resource};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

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

/// State of the authorization checks.
#[derive(Default)]
pub(super) struct Rights {
    /// Whether this node has seen all ACLs that there were when it joined. Never false again.
    is_loaded: AtomicBool,
    /// Lock order: a leaf.
    denials: Mutex<Denials>,
}

impl Cx {
    /// Returns whether `caller` may do `operation` on `resource`; all may where no authorizer is configured. A denial
    /// is logged.
    pub(crate) fn allows(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(authorizer) = &self.config.authorizer else { return true };
        let denial = self.check(authorizer, caller, operation, resource);
        if let Err(reason) = &denial {
            self.log_denial(caller, operation, resource, reason);
        }
        denial.is_ok()
    }

    /// Like [`Cx::allows`], but does not log a denial. Use it to filter listings, or when one of several permissions is
    /// enough.
    pub(crate) fn shows(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(authorizer) = &self.config.authorizer else { return true };
        self.check(authorizer, caller, operation, resource).is_ok()
    }

    /// Returns whether `caller` may write to any topic, existing or not (KIP-679).
    pub(crate) fn may_write_some_topic(&self, caller: &impl Caller) -> bool {
        let Some(authorizer) = &self.config.authorizer else { return true };
        let asker = asker(caller);
        caller.is_this_node()
            || authorizer.is_super(&asker)
            || (self.has_loaded_acls()
                && authorizer.allows_some(self.image().acls(), &asker, Operation::Write, ResourceType::Topic))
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
        let image = self.image();
        match authorizer.decide(image.acls(), &asker, operation, resource) {
            Verdict::SuperUser | Verdict::Allowed(_) | Verdict::Default(true) => Ok(()),
            Verdict::Denied(acl) => Err(Reason::Acl(acl.clone())),
            Verdict::Default(false) => Err(Reason::NoAcl),
        }
    }

    /// Returns whether the ACLs are known. Listeners for clients open later, those for other controllers earlier.
    fn has_loaded_acls(&self) -> bool {
        let is_loaded = &self.rights.is_loaded;
        if !is_loaded.load(Ordering::Relaxed) && self.control.has_caught_up() {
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
        if self.rights.denials.lock().is_news(self.monotonic(), &denied) {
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
