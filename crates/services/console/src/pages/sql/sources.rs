//! What a statement can read: the topics beside the editor, and the columns of one.

use super::SECTION;
use super::editor::{heading, result_link};
use super::results::OutputPart;
use super::session::run_script;
use crate::cluster::facts::Facts;
use crate::parts::PageAddress;
use crate::parts::number::counted;
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext};
use maud::{Html, html};
use ottla_net::http::escape;

const TOPICS_MAX: usize = 500;

/// The topics that the user may see, without those that hold state.
#[derive(Default)]
pub(super) struct TopicList {
    names: Vec<String>,
    /// How many further ones there are.
    others: usize,
}

/// Returns a name as a statement writes it, whatever its characters are.
pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn first_statement(topic: &str) -> String {
    format!("SELECT * FROM {} LIMIT 100", quoted(topic))
}

fn first_query(place: &PageAddress, topic: &str) -> String {
    result_link(place, &first_statement(topic))
}

/// Leads from the page of a topic to a query of it.
pub(super) async fn query_topic(cx: &PageContext) -> Outcome {
    Ok(Answer::go(first_query(&cx.place, cx.name())))
}

impl TopicList {
    pub(super) fn of(facts: &Facts) -> TopicList {
        let mut topics = facts.user_topics();
        let names = topics.by_ref().take(TOPICS_MAX).map(|topic| topic.name.to_string()).collect();
        TopicList { names, others: topics.count() }
    }

    /// Renders a link that runs a statement on one of these topics.
    pub(super) fn example(&self, place: &PageAddress) -> Html {
        html! { @if let Some(topic) = self.names.first() {
            p.quiet { "Try " a.link href=(first_query(place, topic)) { (visible(&first_statement(topic))) } }
        } }
    }

    /// The script replaces the link to the columns by their list when a topic is unfolded.
    pub(super) fn render(&self, place: &PageAddress) -> Html {
        html! { @if !self.names.is_empty() { aside.sources aria-label="Topics" {
            h2 { "Topics" }
            input type="search" aria-label="Find a topic" placeholder="Part of a name" hidden;
            div { @for name in &self.names { details {
                summary { (visible(name)) }
                p { (insertion(name, "Insert its name")) a.link href=(first_query(place, name)) { "Show rows" } }
                a.link.columns href={ (place.link("/~sql/columns")) "?topic=" (escape(name)) } { "List its columns" }
            } } }
            @if self.others > 0 { p.quiet { "SHOW TOPICS also lists " (counted(self.others, "further topic")) "." } }
        } } }
    }
}

/// Renders a button with which the script puts a name into the editor.
fn insertion(name: &str, label: &str) -> Html {
    html! { button.insert type="button" data-insert=(quoted(name)) { (visible(label)) } }
}

pub(super) async fn show_columns(cx: &PageContext) -> Outcome {
    let topic = cx.query("topic");
    cx.audit(topic);
    let parts = run_script(cx, format!("DESCRIBE {}", quoted(topic))).await?;
    let body = html! {
        (heading(&cx.place))
        h2 { "Columns of " (visible(topic)) }
        div #columns { @for part in &parts { @match part {
            OutputPart::Rows(result) => ul { @for (cells, _) in &result.rows { @if let [Some(name), Some(of), ..] = &cells[..] {
                li { (insertion(name, name)) " " small { (visible(of)) } }
            } } },
            OutputPart::Done(_) | OutputPart::Warning(_) | OutputPart::Error(_) => (part.render()),
        } } }
    };
    Ok(Page::new("Columns", body).section(SECTION).still().into())
}
