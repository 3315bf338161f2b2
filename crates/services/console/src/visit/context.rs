//! The context of a handler. All that it returns from brokers is what they grant to its user.

use super::Problem;
use crate::access::{Access, User};
use crate::cluster::{Cluster, View};
use crate::parts::form::{CONFIRM, quoted};
use crate::parts::{PageAddress, name_of_segment};
use crate::settings::Options;
use ottla_client::admin::Authorized;
use ottla_client::{Admin, Client};
use ottla_host::{Host, Monotonic, WallClock};
use ottla_net::http::{Query, Request};
use ottla_web::Parameters;
use parking_lot::Mutex;
use std::fmt::Display;
use std::str::FromStr;
use std::sync::{Arc, OnceLock};

/// The operations that brokers allow to a user.
pub(crate) type Rights = ottla_client::admin::Operations;

/// One request.
pub(crate) struct PageContext {
    pub(crate) place: PageAddress,
    pub(crate) host: Host,
    pub(crate) user: User,
    pub(crate) request: Request,
    /// The fields of a POST.
    pub(crate) form: Query,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) access: Arc<Access>,
    pub(crate) parameters: Parameters,
    /// What the handler adds to the audit.
    pub(crate) details: Mutex<Vec<String>>,
    /// The time of the first facts that the page has used, and when it got them.
    pub(crate) viewed: OnceLock<(WallClock, Monotonic)>,
}

/// What rights are about.
#[derive(Clone, Copy)]
pub(crate) enum Resource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
}

impl PageContext {
    /// Returns the name of the topic, group or other thing that the path is about.
    pub(crate) fn name(&self) -> &str {
        self.argument("name")
    }

    /// Returns a parameter of the path, or an empty text.
    pub(crate) fn argument(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", name_of_segment)
    }

    /// Returns a parameter of the query, or an empty text.
    pub(crate) fn query(&self, name: &str) -> &str {
        self.place.parameter(name)
    }

    /// Returns a field of the form, or an empty text.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.form.get(name).unwrap_or_default()
    }

    /// Reads a number from the form, or else from the query.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<T, Problem> {
        let text = self.form.get(name).unwrap_or_else(|| self.query(name)).trim();
        text.parse()
            .map_err(|_| Problem::bad(format!("The field {name} needs a whole number in its range, not \"{text}\".")))
    }

    /// Checks that the person has typed `name` into the field of a confirmation.
    pub(crate) fn confirmed(&self, name: &str) -> Result<(), Problem> {
        // A name with hidden characters is typed as the page shows it.
        let typed = self.field(CONFIRM);
        if typed == name || typed.trim() == crate::parts::text::plain(name).trim() {
            return Ok(());
        }
        Err(Problem::bad(format!("Nothing was changed. Type {name} to confirm.")))
    }

    /// Adds to the audit entry of this request.
    pub(crate) fn audit(&self, detail: impl Display) {
        self.details.lock().push(detail.to_string());
    }

    /// Returns whether the script has sent the request, and not a person.
    pub(crate) fn is_refresh(&self) -> bool {
        self.request.headers().contains_key("x-refresh")
    }

    pub(crate) fn options(&self) -> &Options {
        &self.cluster.config.options
    }

    /// Returns the user's own client.
    pub(crate) async fn client(&self) -> Result<Client, Problem> {
        match &self.user.client {
            Some(client) => Ok(client.clone()),
            None => Ok(self.cluster.client().await?),
        }
    }

    pub(crate) async fn admin(&self) -> Result<Admin, Problem> {
        Ok(self.client().await?.admin())
    }

    /// Returns the latest facts, reduced to what the user may see.
    pub(crate) async fn view(&self) -> Result<View, Problem> {
        let view = Box::pin(self.cluster.view(self.user.client.as_ref(), &self.user.seen)).await?;
        self.viewed.get_or_init(|| (view.at, self.host.clock.monotonic()));
        Ok(view)
    }

    /// Returns the time of the page's facts if they are no longer current.
    pub(crate) fn outdated(&self) -> Option<WallClock> {
        let (at, since) = *self.viewed.get()?;
        self.cluster.is_outdated(at, self.host.clock.monotonic() - since).then_some(at)
    }

    /// Returns the user's rights. Fails if the user may not describe the resource, or if a topic does not exist.
    pub(crate) async fn rights(&self, resource: Resource<'_>) -> Result<Rights, Problem> {
        let authorized = match resource {
            Resource::Cluster => Authorized::cluster(),
            Resource::Topic(name) => Authorized::topic(name),
            Resource::Group(name) => Authorized::group(name),
        };
        Ok(Box::pin(self.admin().await?.describe(authorized)).await?)
    }

    /// Returns the command line of one of Ottla's tools for this cluster.
    pub(crate) fn shell(&self, tool: &str, arguments: &[&str]) -> String {
        let setting = |name| self.access.gate(&self.cluster).logins.client_setting(name);
        let mut command =
            format!("ottla {tool} --bootstrap-server {}", quoted(setting("bootstrap.servers").unwrap_or_default()));
        if setting("security.protocol").is_some_and(|protocol| !protocol.eq_ignore_ascii_case("PLAINTEXT")) {
            command.push_str(" --command-config client.properties");
        }
        for argument in arguments {
            command = command + " " + &quoted(argument);
        }
        command
    }
}
