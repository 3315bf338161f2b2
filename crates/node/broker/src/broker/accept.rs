//! Starts the accept loops of the listeners.

use super::Broker;
use crate::api::session::ListenerKind;
use crate::net::bind::{BindError, Bound};
use crate::net::listener::{Endpoint, accept_all};
use crate::security::authentication::Encryption;
use std::sync::Arc;

impl Broker {
    /// Starts to listen on the bound sockets, and accepts their connections.
    pub(super) fn accept(&mut self, sockets: Vec<Bound>) -> Result<(), BindError> {
        for bound in sockets {
            let Bound { name, kind, share, demand, address, socket } = bound;
            let failed = |error| BindError { name: name.to_string(), address: address.to_string(), error };
            let socket = socket.listen(self.server.cx.config.network.backlog).map_err(failed)?;
            if let Some(tls) = &demand.tls {
                self.follow_certificates(tls);
            }
            if let Some(provider) = demand.provider() {
                let following = provider.clone().follow(self.server.host.clone());
                self.tasks.push(self.server.host.tasks.spawn("identity provider", Box::pin(following)));
            }
            let endpoint = Endpoint { name, kind, share, demand };
            let task = Box::pin(accept_all(self.server.clone(), endpoint, socket));
            match kind {
                ListenerKind::Broker => self.server.host.tasks.spawn("listener", task),
                ListenerKind::Controller => self.server.host.tasks.spawn_control("listener", task),
            };
        }
        Ok(())
    }

    /// Reloads a listener's certificates when the settings change, and makes their expiry time known.
    fn follow_certificates(&self, tls: &Arc<Encryption>) {
        let host = self.server.host.clone();
        let followed = tls.clone();
        self.storage.follow_settings(Box::new(move |config| followed.change(&host, config)));
        self.server.cx.access.add_tls_listener(tls.clone());
    }
}
