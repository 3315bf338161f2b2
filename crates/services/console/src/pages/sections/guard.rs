//! Who may use Connect and the registry. The console calls them with its own login, so the rights on the topic that stores their state decide.

use crate::parts::form::quoted;
use crate::services::connect::Workers;
use crate::services::registry::Registry;
use crate::services::{Call, Service, ServiceError};
use crate::visit::{Page, PageContext, Problem};
use maud::html;
use ottla_client::admin::Operation;

/// A service that the user may see.
pub(crate) struct Guarded<T> {
    pub(crate) service: T,
    /// Whether the user may change it too.
    pub(crate) may_write: bool,
    noun: &'static str,
}

impl<T> Guarded<T> {
    /// Returns the service for a change.
    pub(crate) fn writable(self) -> Result<T, Problem> {
        let text = format!("Changing {} requires the right Write on the topic that stores them.", self.noun);
        self.may_write.then_some(self.service).ok_or_else(|| Problem::forbidden(text))
    }
}

pub(crate) async fn workers(cx: &PageContext) -> Result<Guarded<Workers<'_>>, Problem> {
    let unset = || Problem::missing("No Connect worker is configured. Set ottla.console.connect.url.");
    let service = cx.cluster.config.services.connect.as_ref().ok_or_else(unset)?;
    guard(cx, Workers { host: &cx.host, service }, "connectors", &cx.options().connect_topic).await
}

pub(crate) async fn registry(cx: &PageContext) -> Result<Guarded<Registry<'_>>, Problem> {
    let unset = || Problem::missing("No schema registry is configured. Set ottla.console.schema.registry.url.");
    let service = cx.cluster.config.services.registry.as_ref().ok_or_else(unset)?;
    guard(cx, Registry { host: &cx.host, service }, "schemas", &cx.options().registry_topic).await
}

async fn guard<T>(cx: &PageContext, service: T, noun: &'static str, topic: &str) -> Result<Guarded<T>, Problem> {
    let rights = ottla_web::state_rights(&cx.admin().await?, Some(topic)).await?;
    if !rights.allows(Operation::Read) {
        return Err(Problem::forbidden(format!(
            "Seeing {noun} requires the right Read on the topic that stores them."
        )));
    }
    Ok(Guarded { service, may_write: rights.allows(Operation::Write), noun })
}

/// Returns the page of a section whose service is not configured.
pub(crate) fn unconfigured(title: &str, what: &str, setting: &str) -> Page {
    let body = html! {
        h1 { (title) }
        p.empty { "The console knows no " (what) ". Add its address to the console's settings, and start the console again:" }
        pre { (setting) }
    };
    Page::new(title, body).still()
}

/// Returns the shell command that sends the same request.
pub(crate) fn curl(service: &Service, call: &Call) -> String {
    service.curl(call).iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

impl From<ServiceError> for Problem {
    fn from(error: ServiceError) -> Problem {
        match error {
            ServiceError::Unavailable(text) => Problem::unavailable(text),
            ServiceError::Missing(text) => Problem::missing(text),
            ServiceError::Refused(text) => Problem::bad(text),
        }
    }
}
