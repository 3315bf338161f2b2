//! The rule for the next version of a subject is changed.

use super::subject::{LEVELS, link};
use crate::pages::sections::action::{Question, lacks};
use crate::pages::sections::guard;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::visible;
use crate::services::{Call, ServiceError};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_net::http::Method;
use serde_json::json;

const FIELD: &str = "level";
/// The choice that removes the subject's own level.
const INHERIT: &str = "inherit";

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let (place, name, registry) = (&cx.place, cx.name(), guard::registry(cx).await?);
    let level = registry.service.compatibility(name).await?;
    let choices =
        Vec::from_iter(LEVELS.iter().map(|(level, _)| (*level, *level)).chain([(INHERIT, "that of the registry")]));
    let question = Question {
        title: "Change the compatibility",
        consequence: html! {
            p { "The registry checks new versions by this rule. Existing versions stay." }
            dl.facts { @for (level, rule) in LEVELS { dt { (level) } dd { (rule) } } }
        },
        lacks: lacks(registry.may_write, "Write on the topic that stores schemas"),
        form: form::post(
            place.here(),
            Field::new(FIELD, "Compatibility").value(&level).select(&choices),
            Submit::Go("Save"),
        ),
        command: "",
    };
    Ok(Page::new(name, html! { h1 { (visible(name)) " " small { "subject" } } (question.render(place)) })
        .still()
        .into())
}

pub(super) async fn change(cx: &PageContext) -> Outcome {
    let (name, registry) = (cx.name(), guard::registry(cx).await?.writable()?);
    let level = cx.field(FIELD);
    let call = match level {
        INHERIT => Call::new(Method::DELETE, "/config/*", &[name]),
        _ if LEVELS.iter().all(|(known, _)| *known != level) => return Err(Problem::bad("Choose a compatibility.")),
        _ => Call::new(Method::PUT, "/config/*", &[name]).with(json!({ "compatibility": level })),
    };
    cx.audit(level);
    match registry.service.send(&cx.host, &call).await {
        // The subject has had no level of its own.
        Err(ServiceError::Missing(_)) if level == INHERIT => {}
        sent => drop(sent?),
    }
    let sentence = format!("The compatibility of {name} is {}.", registry.compatibility(name).await?);
    Ok(Answer::done(link(&cx.place, name), sentence, guard::curl(registry.service, &call)))
}
