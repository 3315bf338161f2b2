//! A session together with one of its requests, so that a check of rights can name the API and the client id.

use super::ClientSession;
use crate::security::access::{Caller, Requested};
use ottla_metadata::acl::{Membership, Principal};
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

/// The sender of one request. Several requests of a session may run at the same time.
pub(crate) struct Sender<'a> {
    pub(crate) session: &'a Arc<ClientSession>,
    pub(crate) request: Requested<'a>,
}

impl Deref for Sender<'_> {
    type Target = Arc<ClientSession>;

    fn deref(&self) -> &Arc<ClientSession> {
        self.session
    }
}

impl Caller for Sender<'_> {
    fn principal(&self) -> &Principal {
        self.session.principal()
    }

    fn ip(&self) -> IpAddr {
        self.session.ip()
    }

    fn is_this_node(&self) -> bool {
        self.session.is_this_node()
    }

    fn stated_groups(&self) -> Option<Arc<Vec<Membership>>> {
        self.session.stated_groups()
    }

    fn is_barred(&self) -> bool {
        self.session.is_barred()
    }

    fn request(&self) -> Option<Requested<'_>> {
        Some(self.request)
    }
}
