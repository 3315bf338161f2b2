//! Deletes one version of a subject, or all. The deletion is soft, so the records that have these schemas stay readable.

use super::subject::link;
use crate::pages::sections::action::{Question, lacks};
use crate::pages::sections::guard;
use crate::parts::PageAddress;
use crate::parts::form::{self, Submit};
use crate::parts::number::counted;
use crate::parts::text::visible;
use crate::services::registry::deletion;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;

pub(super) struct Data {
    pub(super) subject: String,
    /// None for the whole subject.
    pub(super) version: Option<i32>,
    /// The numbers of all versions, ascending.
    pub(super) numbers: Vec<i32>,
    pub(super) may_write: bool,
    pub(super) command: String,
}

/// A registry reads `latest` and -1 as the newest version, which may not be the one that the person has seen.
fn version(cx: &PageContext) -> Result<Option<i32>, Problem> {
    let number = |text: &str| text.parse().ok().filter(|number| *number > 0);
    let wrong = || Problem::missing("A version is a number from 1 on.");
    cx.parameters.get("version").map(|text| number(text).ok_or_else(wrong)).transpose()
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let registry = guard::registry(cx).await?;
    let subject = cx.name().to_owned();
    let version = version(cx)?;
    let numbers = registry.service.numbers(&subject).await?;
    if let Some(number) = version.filter(|number| !numbers.contains(number)) {
        return Err(Problem::missing(format!("The subject {subject} has no version {number}.")));
    }
    let command = guard::curl(registry.service.service, &deletion(&subject, version));
    Ok(render(&cx.place, &Data { subject, version, numbers, may_write: registry.may_write, command }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let title =
        data.version.map_or_else(|| "Delete the subject".to_owned(), |number| format!("Delete version {number}"));
    let consequence = html! {
        p {
            @match (data.version, &data.numbers[..]) {
                (None, numbers) => { "This deletes the subject, which has " (counted(numbers.len(), "version")) "." },
                (Some(_), [_]) => "This is the only version, so the subject is deleted with it.",
                (Some(number), [.., before, last]) if number == *last => { "Version " (before) " becomes the latest version." },
                (Some(_), _) => "The other versions keep their numbers.",
            }
            " Existing records stay readable, because the registry still serves a deleted schema by its id."
        }
        p.warn { "A producer that uses a deleted schema registers it again, or fails if it has auto.register.schemas=false." }
    };
    let question = Question {
        title: &title,
        consequence,
        lacks: lacks(data.may_write, "Write on the topic that stores the schemas"),
        form: form::post(place.here(), form::confirm(&data.subject), Submit::Danger(&title)),
        command: &data.command,
    };
    let body =
        html! { h1 { a href=(link(place, &data.subject)) { (visible(&data.subject)) } } (question.render(place)) };
    Page::new(&data.subject, body).still()
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let registry = guard::registry(cx).await?.writable()?;
    let subject = cx.name();
    let version = version(cx)?;
    cx.confirmed(subject)?;
    let call = deletion(subject, version);
    registry.service.send(&cx.host, &call).await?;
    let sentence = match version {
        Some(number) => format!("Version {number} of {subject} is deleted."),
        None => format!("The subject {subject} is deleted."),
    };
    let has_versions = registry.latest(subject).await.is_ok_and(|latest| latest.is_some());
    let next = if has_versions { link(&cx.place, subject) } else { cx.place.link("/schemas") };
    Ok(Answer::done(next, sentence, guard::curl(registry.service, &call)))
}
