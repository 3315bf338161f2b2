//! The tab Dead letters of a share group: what sending them back would do, and the redrive itself.

use crate::pages::heads::GroupHead;
use crate::pages::sections::action::{Command, Question, lacks};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::{count, counted, exact};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::{Configs, DeadLetters, LeftOut, Operation, RedriveError, SentBack};
use ottla_search::display::Masks;
use std::time::Duration;

/// Letters that are not sent, of which the page lists the reasons.
const LISTED_MAX: usize = 50;
/// Longest time of a preview or a redrive. A redrive that is cut off continues with the next one.
const RUN_MAX: Duration = Duration::from_secs(45);

pub(super) struct Data {
    pub(super) head: GroupHead,
    /// The dead letter topic.
    pub(super) topic: Option<String>,
    /// What sending back would do.
    pub(super) preview: Result<Report, String>,
    pub(super) command: String,
}

#[derive(Default)]
pub(super) struct Report {
    pub(super) sent: Vec<SentBack>,
    /// The first ones.
    pub(super) not_sent: Vec<LeftOut>,
    pub(super) not_sent_count: usize,
}

impl Report {
    fn note(&mut self, letter: LeftOut) {
        self.not_sent_count += 1;
        if self.not_sent.len() < LISTED_MAX {
            self.not_sent.push(letter);
        }
    }

    fn records(&self) -> usize {
        self.sent.iter().map(|sent| usize::try_from(sent.records).unwrap_or(0)).sum()
    }
}

/// `to` is the topic that gets the records; nothing for the partitions that they come from.
fn letters(group: &str, to: &str) -> (DeadLetters, Command) {
    let command = Command::new("share-groups", &["--redrive", "--execute"]).option("--group", group);
    match to {
        "" => (DeadLetters::of(group), command),
        to => (DeadLetters::of(group).to(to), command.option("--to", to)),
    }
}

fn problem(error: RedriveError) -> Problem {
    match error {
        RedriveError::Request(error) => error.into(),
        RedriveError::UnknownOrigin(_) => Problem::bad(format!("{error}. Their copies can go to another topic.")),
        RedriveError::NoTopic(_) | RedriveError::UnknownTopic(_) | RedriveError::UnknownTarget(_) => {
            Problem::bad(error.to_string())
        }
        RedriveError::Read(_) | RedriveError::Write(_) => Problem::unavailable(error.to_string()),
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    let head = GroupHead::load(cx, name).await?;
    let settings = admin.describe(Configs::group(name)).await?;
    let topic = settings.into_iter().find(|setting| setting.name == "errors.deadletterqueue.topic.name");
    let topic = topic.and_then(|setting| setting.value).filter(|topic| !topic.is_empty());
    let ((letters, command), mut report) = (letters(name, cx.query("to").trim()), Report::default());
    let sent = cx.host.within(RUN_MAX, letters.rehearse(&admin, &mut |letter| report.note(letter))).await;
    let preview = match sent {
        Some(Ok(sent)) => Ok(Report { sent, ..report }),
        Some(Err(error)) => Err(problem(error).text),
        None => {
            Err("There are too many dead letters to count here. The shell command below sends them all.".to_owned())
        }
    };
    Ok(render(&cx.place, &Data { head, topic, preview, command: command.text(cx) }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let Some(topic) = &data.topic else {
        let setting = format!("{}/settings?name=errors.deadletterqueue.topic.name", place.group(&data.head.name));
        let body = html! {
            p.empty {
                "The group has no dead letter topic, so it drops records that are rejected or fail too often. "
                a.link href=(setting) { "Name a topic for them" } "."
            }
        };
        return data.head.page(place, body).still();
    };
    let to = place.query.get("to").unwrap_or_default().trim();
    let fields = html! { (form::hidden("to", to)) (form::confirm(&data.head.name)) };
    let has_letters = data.preview.as_ref().is_ok_and(|report| report.records() > 0);
    let question = Question {
        title: "Dead letters",
        consequence: html! {
            p { "Records that were rejected or failed too often are written to " a.link href=(place.topic(topic)) { (visible(topic)) } "." }
            @match &data.preview {
                Ok(report) => (preview(place, report)),
                Err(text) => p.bad role="alert" { (visible(text)) },
            }
            @if has_letters || data.preview.is_err() {
                details open[!to.is_empty()] {
                    summary { "Send them to another topic" }
                    form.fields method="get" action=(place.here()) {
                        (Field::new("to", "Topic").value(to).placeholder("their original topic").text())
                        div { button { "Preview" } }
                    }
                }
            }
        },
        lacks: lacks(data.head.rights.allows(Operation::Read), "Read on the group"),
        form: html! { @if has_letters { (form::post(place.here(), fields, Submit::Danger("Send the records back"))) } },
        command: &data.command,
    };
    data.head.page(place, question.render(place)).still()
}

fn preview(place: &PageAddress, report: &Report) -> Html {
    let sent = html! {
        @for SentBack { topic, records, other_readers } in &report.sent {
            tr {
                td.name { a href=(place.topic(topic)) { (visible(topic)) } }
                td.n { (count(*records)) }
                td.wrap.warn[!other_readers.is_empty()] {
                    @if other_readers.is_empty() { i { "no other group" } } @else { (visible(&other_readers.join(", "))) }
                }
            }
        }
    };
    let not_sent = html! {
        @for LeftOut { letter, place, offset, why } in &report.not_sent {
            tr { td { (visible(&place.to_string())) } td.n { (exact(*offset)) } td.wide { (visible(letter)) } td.wrap { (why) } }
        }
    };
    html! {
        @if report.sent.is_empty() {
            p.empty { "There are no records to send back." }
        } @else {
            (table::plain(&[Column::text("Target topic"), Column::number("Records"), Column::text("Other groups that get them again")], sent))
        }
        @if report.not_sent_count > 0 {
            h2 { "Left out " small { (counted(report.not_sent_count, "letter")) } }
            @let columns = [Column::text("Partition"), Column::number("Offset"), Column::text("Dead letter").wide(), Column::text("Reason")];
            (table::plain(&columns, not_sent))
        }
    }
}

/// Refuses a target that would show what is masked in a topic of the group. Without a target, records go where they came from.
async fn check_masks(cx: &PageContext, group: &str, to: &str) -> Result<(), Problem> {
    let (view, masks) = (cx.view().await?, Masks::parse(&cx.options().masks)?);
    let mut read =
        view.group(group).into_iter().flat_map(|group| group.by_topic()).map(|positions| &*positions[0].topic);
    read.find(|source| !to.is_empty() && !masks.of(source).is_kept_by(&masks.of(to))).map_or(Ok(()), |source| {
        let why = format!("{source} has masked fields that {to} would show (ottla.console.mask)");
        Err(Problem::forbidden(format!("Nothing was sent, because {why}.")))
    })
}

pub(super) async fn send_back(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    cx.confirmed(name)?;
    check_masks(cx, name, cx.field("to").trim()).await?;
    let ((letters, command), mut report) = (letters(name, cx.field("to").trim()), Report::default());
    let sent = cx.host.within(RUN_MAX, letters.redrive(&admin, &mut |letter| report.note(letter))).await;
    let cut = || {
        Problem::unavailable("The time limit was reached after some of the records were sent. Send again to continue.")
    };
    report.sent = sent.ok_or_else(cut)?.map_err(problem)?;
    let mut sentence = format!("{} went back.", counted(report.records(), "record"));
    if report.not_sent_count > 0 {
        sentence += &format!(" That leaves out {}.", counted(report.not_sent_count, "letter"));
    }
    cx.audit(&sentence);
    Ok(Answer::done(cx.place.here(), sentence, command.text(cx)))
}
