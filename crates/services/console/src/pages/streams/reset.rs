//! The reset of a Streams application: it reads its inputs again from their oldest records, without its earlier state.

use super::application::Application;
use super::page::{heading, link};
use crate::pages::sections::action::{Command, Question, lacks};
use crate::pages::sections::obstacles::unless;
use crate::parts::PageAddress;
use crate::parts::form::{self, Submit};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::admin::Operation;
use ottla_client::{At, Offsets, Topic, pipelined};
use ottla_net::http::StatusCode;
use ottla_wire::ErrorCode;

const RIGHTS: &str = "Read on the group and Delete on its internal topics";

pub(super) struct Data {
    pub(super) application: Application,
    pub(super) may_reset: bool,
    pub(super) command: String,
}

fn command(application: &Application) -> Command {
    if application.has_topology {
        let words =
            ["--reset-offsets", "--all-input-topics", "--to-earliest", "--delete-all-internal-topics", "--execute"];
        return Command::new("streams-groups", &words).option("--group", &application.name);
    }
    let mut command = Command::new("streams-application-reset", &[]).option("--application-id", &application.name);
    for (option, topics) in
        [("--input-topics", application.inputs().join(",")), ("--internal-topics", application.internal.join(","))]
    {
        if !topics.is_empty() {
            command = command.option(option, &topics);
        }
    }
    command
}

/// Half a reset would count records twice, so all rights are checked before anything changes.
async fn may_reset(cx: &PageContext, application: &Application) -> Result<bool, Problem> {
    for rights in pipelined(application.internal.iter().map(|topic| cx.rights(Resource::Topic(topic)))).await {
        match rights {
            Ok(rights) if rights.allows(Operation::Delete) => {}
            Ok(_) => return Ok(false),
            // An earlier reset has deleted it.
            Err(problem) if problem.status == StatusCode::NOT_FOUND => {}
            Err(problem) => return Err(problem),
        }
    }
    Ok(cx.rights(Resource::Group(&application.name)).await?.allows(Operation::Read))
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let application = Application::load(cx).await?;
    let (may_reset, command) = (may_reset(cx, &application).await?, command(&application).text(cx));
    Ok(render(&cx.place, &Data { application, may_reset, command }).into())
}

pub(super) fn render(place: &PageAddress, Data { application, may_reset, command }: &Data) -> Page {
    let internal: Vec<&str> = application.internal.iter().map(String::as_str).collect();
    let fields = html! { (form::hidden("topics", &internal.join(","))) (form::confirm(&application.name)) };
    let running = (!application.members.is_empty())
        .then_some("The application is running. Stop all of its instances, and load this page again.");
    let question = Question {
        title: "Reset the application",
        consequence: html! {
            dl.facts {
                dt { "Read again from the start" } dd { (topics(place, &application.inputs())) }
                dt { "Deleted permanently" } dd { (topics(place, &internal)) }
            }
            p { "Its results are written a second time. Delete the state directory of each instance before it starts again." }
        },
        lacks: lacks(*may_reset, RIGHTS),
        form: unless(running, form::post(place.here(), fields, Submit::Danger("Reset the application"))),
        command,
    };
    Page::new(&application.name, html! { (heading(application)) (question.render(place)) }).still()
}

fn topics(place: &PageAddress, names: &[&str]) -> Html {
    html! {
        @for name in names { div { a href=(place.topic(name)) { (visible(name)) } } }
        @if names.is_empty() { i { "no topic" } }
    }
}

pub(super) async fn reset(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    cx.confirmed(name)?;
    let application = Application::load(cx).await?;
    if !application.members.is_empty() {
        return Err(Problem::bad(format!(
            "{name} is running, so nothing has changed. Stop all of its instances first."
        )));
    }
    if cx.field("topics") != application.internal.join(",") {
        return Err(Problem::bad("The internal topics have changed since the page was shown. Open it again."));
    }
    if !may_reset(cx, &application).await? {
        return Err(Problem::forbidden(format!("A reset requires the rights {RIGHTS}.")));
    }
    cx.audit(format_args!("deletes {}", cx.field("topics")));
    let inputs = application.inputs();
    let places = application.lag.keys().filter(|place| inputs.contains(&place.topic.as_str()));
    // The coordinator refuses offsets if a member has joined meanwhile, so they go before the topics.
    if !inputs.is_empty() {
        admin
            .alter(places.fold(Offsets::of(name), |offsets, place| offsets.partition(place.clone(), At::Earliest)))
            .await?;
    }
    for deleted in pipelined(application.internal.iter().map(|topic| admin.delete(Topic::named(topic)))).await {
        if let Err(error) = deleted
            && error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
        {
            let mut problem = Problem::from(error);
            problem.text += " The offsets have moved. Repeat the reset before the application starts.";
            return Err(problem);
        }
    }
    let sentence = format!("{name} is reset. Delete the state directory of each instance before it starts.");
    Ok(Answer::done(link(&cx.place, name), sentence, command(&application).text(cx)))
}
