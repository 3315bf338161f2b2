//! The offsets of a stopped connector are changed or reset.

use super::page::link;
use crate::pages::sections::action::{Question, lacks};
use crate::pages::sections::guard;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::visible;
use crate::services::Call;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_health::jobs::offset_change;
use ottla_net::http::Method;

const OFFSETS: &str = "/connectors/*/offsets";
const RIGHT: &str = "Write on the topic that stores connectors";
const FIELD: &str = "offsets";

pub(super) async fn ask_change(cx: &PageContext) -> Outcome {
    let (place, name, guarded) = (&cx.place, cx.name(), guard::workers(cx).await?);
    let workers = guarded.service;
    let secrets = workers.secrets(&workers.config(name).await?).await?;
    let stored = format!("{:#}", workers.service.send(&cx.host, &Call::get(OFFSETS, &[name])).await?);
    // A partition may be named after a URL with a password. Sent back without it, it would be another partition.
    let text = if secrets.hide_in_text(&stored) == stored { &stored } else { "" };
    let hint = "Partitions that you leave out keep their offsets. The offset null deletes that of its partition.";
    let fields = html! { div.tall { (Field::new(FIELD, "Offsets").value(text).hint(hint).required().area()) } (form::confirm(name)) };
    let change = Question {
        title: "Change the offsets",
        consequence: html! {
            p { "When it is resumed, it continues at these offsets. It then repeats or skips the records in between." }
            @if text.is_empty() { p.warn { "The stored offsets contain a secret of the config, so this form does not show them." } }
        },
        lacks: lacks(guarded.may_write, RIGHT),
        form: form::post(place.here(), fields, Submit::Danger("Change the offsets")),
        command: "",
    };
    Ok(page(cx, &change))
}

pub(super) async fn ask_reset(cx: &PageContext) -> Outcome {
    let (place, name, guarded) = (&cx.place, cx.name(), guard::workers(cx).await?);
    let workers = guarded.service;
    workers.config(name).await?;
    let reset = Question {
        title: "Reset the offsets",
        consequence: html! { p { "All offsets are deleted. When it is resumed, it begins as a new connector does, and repeats its records." } },
        lacks: lacks(guarded.may_write, RIGHT),
        form: form::post(place.here(), form::confirm(name), Submit::Danger("Reset the offsets")),
        command: &guard::curl(workers.service, &Call::new(Method::DELETE, OFFSETS, &[name])),
    };
    Ok(page(cx, &reset))
}

fn page(cx: &PageContext, question: &Question<'_>) -> Answer {
    let body = html! { h1 { (visible(cx.name())) " " small { "connector" } } (question.render(&cx.place)) };
    Page::new(cx.name(), body).still().into()
}

pub(super) async fn change(cx: &PageContext) -> Outcome {
    let body = offset_change(cx.field(FIELD))
        .map_err(|why| Problem::bad(format!("The offsets are not changed, because {why}.")));
    send(cx, body.map(|body| Call::new(Method::PATCH, OFFSETS, &[cx.name()]).with(body))).await
}

pub(super) async fn reset(cx: &PageContext) -> Outcome {
    send(cx, Ok(Call::new(Method::DELETE, OFFSETS, &[cx.name()]))).await
}

/// A missing right is reported before a mistake in the form. The worker's message says whether the connector keeps further
/// offsets in another system.
async fn send(cx: &PageContext, call: Result<Call, Problem>) -> Outcome {
    let (name, workers) = (cx.name(), guard::workers(cx).await?.writable()?);
    cx.confirmed(name)?;
    let call = call?;
    let secrets = workers.secrets(&workers.config(name).await?).await?;
    let response =
        workers.service.send(&cx.host, &call).await.map_err(|error| super::config::hidden(error, &secrets))?;
    let message = response["message"].as_str().unwrap_or("The offsets are changed").trim_end_matches('.');
    let command = secrets.hide_in_text(&guard::curl(workers.service, &call));
    Ok(Answer::done(link(&cx.place, name), format!("{message}."), command))
}
