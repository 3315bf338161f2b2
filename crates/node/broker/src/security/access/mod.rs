//! What clients may do: the authorization of their requests, and their quotas.

mod decision;
mod denials;
mod groups;
pub(crate) mod quotas;

use crate::cluster::Cluster;
use crate::security::audit::Audit;
use crate::security::authentication::Encryption;
use decision::{Decision, LOGGER};
use denials::Denials;
use groups::GroupsFile;
use ottla_auth::audit::{Activity, Actor, Event, Object, Outcome};
use ottla_host::WallClock;
use ottla_messages::api::ApiKey;
use ottla_metadata::acl::{Asker, Authorizer, Membership, Operation, Principal, Resource, ResourceType, Verdict};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use quotas::Quotas;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tracing::Level;

/// The sender of a request.
pub(crate) trait Caller {
    /// Returns the caller's principal.
    fn principal(&self) -> &Principal;

    /// Returns the caller's address.
    fn ip(&self) -> IpAddr;

    /// Returns whether the request is internal to this node and needs no authorization. Never true for a network
    /// connection.
    fn is_this_node(&self) -> bool;

    /// Returns the groups that its login or its envelope states.
    fn stated_groups(&self) -> Option<Arc<Vec<Membership>>>;

    /// Returns whether it has no right at all, even without an authorizer.
    fn is_barred(&self) -> bool;

    /// Returns the request that needs the right; None for a check that outlives its request.
    fn request(&self) -> Option<Requested<'_>> {
        None
    }
}

/// What the logs say about the request behind a check.
#[derive(Clone, Copy)]
pub(crate) struct Requested<'a> {
    pub(crate) api: ApiKey,
    pub(crate) client_id: &'a str,
    /// Whether the audit takes its denials from the response, so that a check must not record them too.
    pub(crate) is_audited_whole: bool,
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

    fn stated_groups(&self) -> Option<Arc<Vec<Membership>>> {
        T::stated_groups(self)
    }

    fn is_barred(&self) -> bool {
        T::is_barred(self)
    }
}

/// The handle to the rights and quotas of clients.
pub(crate) struct Access {
    cluster: Arc<Cluster>,
    pub(crate) quotas: Quotas,
    pub(crate) audit: Arc<Audit>,
    pub(crate) groups_file: Option<Arc<GroupsFile>>,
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
            audit: Arc::new(Audit::new(cluster)),
            groups_file: cluster.config.groups_file.as_ref().map(|path| Arc::new(GroupsFile::new(&cluster.host, path))),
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
        self.check(caller, operation, resource, |decision| match decision.verdict.allows() {
            true => tracing::debug!(target: LOGGER, "{decision}"),
            false => {
                self.log_denial(decision);
                self.warn_of_node(caller, operation, "or allow a broker ClusterAction and Create on the cluster");
                self.audit_denial(caller, operation, resource, decision.reason());
            }
        })
    }

    /// Like [`Access::allows`], for a caller that asks which rights it has. A denial is its answer, and no event of the audit.
    pub(crate) fn reports(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        self.check(caller, operation, resource, |decision| match decision.verdict.allows() {
            true => tracing::debug!(target: LOGGER, "{decision}"),
            false => self.log_denial(decision),
        })
    }

    /// Like [`Access::allows`], but a denial is only traced. Use it to filter listings, or when one of several permissions
    /// is enough.
    pub(crate) fn shows(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        self.check(caller, operation, resource, |decision| {
            // A right on the cluster may be all that a change needs, and Kafka logs it as granted.
            if decision.verdict.allows() && caller.request().is_some_and(|request| request.is_audited_whole) {
                tracing::debug!(target: LOGGER, "{decision}");
            } else {
                tracing::trace!(target: LOGGER, "{decision}");
            }
        })
    }

    /// Returns whether `caller` may write to any topic, existing or not (KIP-679).
    pub(crate) fn may_write_some_topic(&self, caller: &impl Caller) -> bool {
        let Some(authorizer) = &self.cluster.config.authorizer else { return true };
        caller.is_this_node()
            || self.as_asker(caller, |asker| {
                authorizer.is_super(&asker)
                    || (self.has_loaded_acls()
                        && authorizer.allows_some(
                            self.cluster.image().acls(),
                            &asker,
                            Operation::Write,
                            ResourceType::Topic,
                        ))
            })
    }

    /// Returns whether an ACL with the very name of `resource` allows it, and no ACL denies it.
    pub(crate) fn allows_by_name(&self, caller: &impl Caller, operation: Operation, resource: Resource<'_>) -> bool {
        self.shows(caller, operation, resource)
            && self.as_asker(caller, |asker| self.cluster.image().acls().allow_by_name(&asker, operation, resource))
    }

    /// Returns whether the caller has `operation` on none of `resources`, but would have it without its groups.
    pub(crate) fn is_denied_by_group(
        &self,
        caller: &impl Caller,
        operation: Operation,
        resources: &[Resource<'_>],
    ) -> bool {
        let Some(authorizer) = &self.cluster.config.authorizer else { return false };
        let image = self.cluster.image();
        let allows = |asker: &Asker<'_>| {
            resources.iter().any(|one| authorizer.decide(image.acls(), asker, operation, *one).allows())
        };
        self.as_asker(caller, |asker| !allows(&asker) && allows(&Asker { groups: &[], ..asker }))
    }

    /// Returns the caller's groups from all sources.
    pub(crate) fn groups_of(&self, caller: &impl Caller) -> Vec<Membership> {
        self.as_asker(caller, |asker| asker.memberships().cloned().collect())
    }

    /// Returns the caller as the audit names it.
    pub(crate) fn actor(&self, caller: &impl Caller, client_id: &str) -> Actor {
        if caller.is_this_node() {
            return self.audit.this_node();
        }
        let from = Some(caller.ip().to_canonical());
        Actor { principal: caller.principal().to_string(), from, client: client_id.to_owned(), user: String::new() }
    }

    /// Records a denial in the audit, unless the response to the request will give that event.
    pub(crate) fn audit_denial(
        &self,
        caller: &impl Caller,
        operation: Operation,
        resource: Resource<'_>,
        reason: String,
    ) {
        let Some(request) = caller.request().filter(|request| !request.is_audited_whole) else { return };
        let is_read = matches!(operation, Operation::Read | Operation::Describe | Operation::DescribeConfigs);
        let activity = if is_read { Activity::Read } else { Activity::Update };
        let event = self.audit.event(request.api.info().name, activity, self.actor(caller, request.client_id));
        let (kind, name) = resource.parts();
        let objects = vec![Object::new(&kind.to_string().to_lowercase(), name)];
        self.audit.trail.record(Event { objects, outcome: Outcome::Denied(reason), ..event });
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
        caller: &impl Caller,
        operation: Operation,
        resource: Resource<'_>,
        log: impl FnOnce(&Decision<'_>),
    ) -> bool {
        let is_checked = |_: &&Authorizer| !caller.is_barred() && !caller.is_this_node();
        let Some(authorizer) = self.cluster.config.authorizer.as_ref().filter(is_checked) else {
            return !caller.is_barred();
        };
        self.as_asker(caller, |asker| {
            let image;
            let verdict = if authorizer.is_super(&asker) {
                Verdict::SuperUser
            } else if self.has_loaded_acls() {
                image = self.cluster.image();
                authorizer.decide(image.acls(), &asker, operation, resource)
            } else {
                self.warn_of_node(
                    caller,
                    operation,
                    "because ACLs count only once the quorum has formed and loaded them",
                );
                self.audit_denial(
                    caller,
                    operation,
                    resource,
                    "the access control lists are not loaded yet".to_owned(),
                );
                return false;
            };
            log(&Decision { asker, api: caller.request().map(|request| request.api), operation, resource, verdict });
            verdict.allows()
        })
    }

    /// Runs `ask` with the groups that the caller has now, so a change of the file holds for open connections.
    fn as_asker<T>(&self, caller: &impl Caller, ask: impl FnOnce(Asker<'_>) -> T) -> T {
        let principal = caller.principal();
        let stated = caller.stated_groups();
        let members = self.groups_file.as_ref().map(|file| file.members.load());
        let listed = members.as_ref().map_or(&[][..], |members| members.groups_of(principal));
        let groups = &[stated.as_deref().map_or(&[][..], Vec::as_slice), listed];
        ask(Asker { principal, host: caller.ip().to_canonical(), groups })
    }

    /// Returns whether the ACLs are known. Listeners for clients open later, those for other controllers earlier.
    fn has_loaded_acls(&self) -> bool {
        let is_loaded = &self.is_loaded;
        if !is_loaded.load(Ordering::Relaxed) && self.cluster.control.has_caught_up() {
            is_loaded.store(true, Ordering::Relaxed);
        }
        is_loaded.load(Ordering::Relaxed)
    }

    /// Logs the denial of an operation that only nodes need. `addition` ends the advice.
    #[cold]
    fn warn_of_node(&self, caller: &impl Caller, operation: Operation, addition: &str) {
        if operation != Operation::ClusterAction {
            return;
        }
        let line = format!(
            "{} from {} is refused as a node of this cluster. If it is one, add that principal to super.users, {addition}",
            caller.principal().as_str().escape_debug(),
            caller.ip().to_canonical()
        );
        if self.denials.lock().is_news(self.cluster.host.clock.monotonic(), &line) {
            tracing::warn!("{line}");
        }
    }

    #[cold]
    fn log_denial(&self, decision: &Decision<'_>) {
        let line = decision.to_string();
        if tracing::enabled!(target: LOGGER, Level::DEBUG)
            || self.denials.lock().is_news(self.cluster.host.clock.monotonic(), &line)
        {
            tracing::info!(target: LOGGER, "{line}");
        }
    }
}
