//! What the Access pages share: their tabs, their forms' frame, and lists that the brokers refuse.

use crate::parts::PageAddress;
use crate::visit::{Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::RequestError;
use ottla_client::admin::Operation;
use ottla_net::http::escape;
use ottla_wire::ErrorCode;

const TABS: [(&str, &str); 5] = [
    ("Rights", "/access"),
    ("Users", "/access/users"),
    ("Quotas", "/access/quotas"),
    ("Tokens", "/access/tokens"),
    ("History", "/access/history"),
];

/// A list, or the sentence that says why the brokers do not give it.
pub(super) type Listed<T> = Result<T, &'static str>;

/// Returns a page below the tabs. `button` is the label and the path of what the user may add there.
pub(super) fn page(place: &PageAddress, tab: &str, button: Option<(&str, &str)>, body: &Html) -> Page {
    let markup = html! {
        div.title {
            h1 { "Access" }
            @if let Some((label, path)) = button { a.button href=(place.link(path)) { (label) } }
        }
        nav.tabs aria-label="Access" {
            @for (label, path) in TABS {
                a href=(place.link(path)) aria-current=[(label == tab).then_some("page")] { (label) }
            }
        }
        (body)
    };
    Page::new(format!("Access: {tab}"), markup).still()
}

/// Returns the page of a form. `back` is the path of the list that it changes.
pub(super) fn form_page(place: &PageAddress, title: &str, back: &str, body: &Html) -> Page {
    let markup = html! {
        h1 { (title) }
        (body)
        p.back { a href=(place.link(back)) { "Back without a change" } }
    };
    Page::new(title.to_owned(), markup).still()
}

/// Returns the link to a path with a query.
pub(super) fn link(place: &PageAddress, path: &str, query: &[(&str, &str)]) -> String {
    let pairs = query.iter().filter(|(_, value)| !value.is_empty());
    let pairs: Vec<String> = pairs.map(|(name, value)| format!("{name}={}", escape(value))).collect();
    format!("{}?{}", place.link(path), pairs.join("&"))
}

/// Turns the refusals that are a state of the cluster or of the user's rights into a sentence.
pub(super) fn listed<T>(result: Result<T, RequestError>, without_right: &'static str) -> Result<Listed<T>, Problem> {
    let error = match result {
        Ok(list) => return Ok(Ok(list)),
        Err(error) => error,
    };
    Ok(Err(match error.code() {
        Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => without_right,
        Some(ErrorCode::SECURITY_DISABLED) => {
            "This cluster has no authorizer, so every client may do everything. For rules, set authorizer.class.name=\
             org.apache.kafka.metadata.authorizer.StandardAuthorizer and super.users on all nodes."
        }
        Some(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED) => {
            "This cluster makes no delegation tokens. For tokens, set delegation.token.secret.key on all nodes."
        }
        Some(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) => {
            "Brokers show delegation tokens only to users who have logged in to them with a password."
        }
        Some(_) | None => return Err(error.into()),
    }))
}

/// Returns whether to show the buttons of a change that takes this right on the cluster.
pub(super) async fn may(cx: &PageContext, operation: Operation) -> Result<bool, Problem> {
    Ok(cx.place.may_change && cx.rights(Resource::Cluster).await?.allows(operation))
}

/// Waits until a broker shows a change that the controller has made, so that the next page has it. Gives up after two seconds.
pub(super) async fn settle<'a>(cx: &PageContext, is_shown: &(dyn Fn() -> ottla_host::BoxFuture<'a, bool> + Sync)) {
    for _ in 0..40 {
        if is_shown().await {
            return;
        }
        cx.host.sleep(std::time::Duration::from_millis(50)).await;
    }
}
