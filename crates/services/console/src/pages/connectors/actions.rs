//! A connector is paused, stopped, resumed, restarted or deleted.

use super::page::link;
use crate::pages::sections::action::{Question, lacks};
use crate::pages::sections::guard;
use crate::parts::form::{self, Submit};
use crate::parts::text::visible;
use crate::services::Call;
use crate::visit::{Answer, Outcome, Page, PageContext};
use maud::html;
use ottla_net::http::Method;

pub(super) async fn pause(cx: &PageContext) -> Outcome {
    steer(cx, Method::PUT, "/connectors/*/pause", "is being paused").await
}

pub(super) async fn stop(cx: &PageContext) -> Outcome {
    steer(cx, Method::PUT, "/connectors/*/stop", "is being stopped").await
}

pub(super) async fn resume(cx: &PageContext) -> Outcome {
    steer(cx, Method::PUT, "/connectors/*/resume", "is being resumed").await
}

pub(super) async fn restart(cx: &PageContext) -> Outcome {
    match cx.field("only") {
        "" => {
            steer(cx, Method::POST, "/connectors/*/restart?includeTasks=true", "is being restarted with its tasks")
                .await
        }
        _ => {
            steer(
                cx,
                Method::POST,
                "/connectors/*/restart?includeTasks=true&onlyFailed=true",
                "is being restarted where it has failed",
            )
            .await
        }
    }
}

async fn steer(cx: &PageContext, method: Method, pattern: &str, verb: &str) -> Outcome {
    let (name, workers) = (cx.name(), guard::workers(cx).await?.writable()?);
    let call = Call::new(method, pattern, &[name]);
    workers.service.send(&cx.host, &call).await?;
    Ok(Answer::done(link(&cx.place, name), format!("{name} {verb}."), guard::curl(workers.service, &call)))
}

fn deletion(name: &str) -> Call {
    Call::new(Method::DELETE, "/connectors/*", &[name])
}

pub(super) async fn ask_delete(cx: &PageContext) -> Outcome {
    let (place, name, workers) = (&cx.place, cx.name(), guard::workers(cx).await?);
    workers.service.config(name).await?;
    let question = Question {
        title: "Delete the connector",
        consequence: html! {
            p { "It stops, and its config is deleted. Its topics and offsets stay, so a new connector of this name continues there." }
        },
        lacks: lacks(workers.may_write, "Write on the topic that stores connectors"),
        form: form::post(place.here(), form::confirm(name), Submit::Danger("Delete the connector")),
        command: &guard::curl(workers.service.service, &deletion(name)),
    };
    Ok(Page::new(name, html! { h1 { (visible(name)) " " small { "connector" } } (question.render(place)) })
        .still()
        .into())
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let (name, workers) = (cx.name(), guard::workers(cx).await?.writable()?);
    cx.confirmed(name)?;
    workers.service.send(&cx.host, &deletion(name)).await?;
    let command = guard::curl(workers.service, &deletion(name));
    Ok(Answer::done(cx.place.link("/connectors"), format!("The connector {name} is deleted."), command))
}
