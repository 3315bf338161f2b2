//! What is around each page: the cluster, the navigation, a notice, and the help for the keys.

use super::menus::{SECTIONS, Section};
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::second;
use crate::parts::text::{lines, plain, visible};
use crate::visit::{Notice, Page, Problem};
use maud::{DOCTYPE, Html, html};
use ottla_host::WallClock;
use ottla_net::http::StatusCode;

/// What the layout shows beside a page.
#[derive(Default)]
pub(crate) struct Around {
    /// The title and the link of each cluster, and whether it is this one.
    pub(crate) clusters: Vec<(String, String, bool)>,
    pub(crate) user: Option<String>,
    pub(crate) is_read_only: bool,
    pub(crate) notice: Option<Notice>,
    /// The time of the survey's figures, if they are not current.
    pub(crate) outdated: Option<WallClock>,
}

/// Renders a whole document.
pub(crate) fn document(place: &PageAddress, around: &Around, page: &Page) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { (plain(&page.title)) " · Ottla" }
                link rel="icon" href=(place.root("/icon.svg"));
                link rel="stylesheet" href=(place.root("/console.css"));
                script defer src=(place.root("/console.js")) {}
            }
            body data-still[page.is_still] {
                header { (top(place, around, page)) @if !page.is_bare { (navigation(place, page)) } }
                @if let Some(notice) = &around.notice {
                    div.notice role="status" { p { (visible(&notice.sentence)) } @if !notice.command.is_empty() { (shell(&notice.command)) } }
                }
                main {
                    p.outdated role="status" { @if let Some(at) = around.outdated {
                        "The figures on this page are from " (second(at)) ". Some brokers are slow or do not respond."
                    } }
                    (page.body)
                }
                @if !page.is_bare { (keys()) }
            }
        }
    }
}

fn top(place: &PageAddress, around: &Around, page: &Page) -> Html {
    html! {
        div.top {
            a.brand href=(place.link("/")) { "Ottla" }
            @for (title, link, is_here) in &around.clusters {
                @if *is_here { span { (visible(title)) } } @else { a.quiet href=(link) { (visible(title)) } }
            }
            @if around.is_read_only { small { "read-only" } }
            span.stale role="status" { "Not current: the console does not respond" }
            @if !page.is_bare {
                small.zone { "Times in " span #zone { "UTC" } " " button #switch-zone type="button" hidden {} }
                form action=(place.link("/jump")) role="search" {
                    input #jump type="search" name="to" placeholder="Jump to…" aria-label="Jump to a topic, group or broker" autocomplete="off";
                }
            }
            @if let Some(user) = &around.user {
                form.inline method="post" action=(place.link("/logout")) { (visible(user)) " " button.act { "Log out" } }
            }
        }
    }
}

fn navigation(place: &PageAddress, page: &Page) -> Html {
    let is_here = |section: &Section| match (page.section, section.path) {
        (Some(own), path) => own == path,
        (None, "/") => place.here() == place.link("/"),
        (None, path) => place.is_within(&place.link(path)),
    };
    html! {
        nav aria-label="Sections" {
            @for section in SECTIONS {
                a href=(place.link(section.path)) data-key=(section.key) aria-current=[is_here(section).then_some("page")] { (section.label) }
            }
        }
    }
}

fn keys() -> Html {
    html! {
        dialog #keys aria-label="Keys" {
            h2 { "Keys" }
            dl.facts {
                dt { kbd { "/" } } dd { "Search this page, or jump to a name" }
                dt { kbd { "j" } " " kbd { "k" } } dd { "Next and previous row" }
                @for section in SECTIONS { dt { kbd { "g" } " " kbd { (section.key) } } dd { (section.label) } }
                dt { kbd { "d" } } dd { "Dense rows" }
                dt { kbd { "?" } } dd { "This help" }
            }
            form method="dialog" { button { "Close" } }
        }
    }
}

/// Returns the page of a form that was sent without a session.
pub(crate) fn session_ended(place: &PageAddress) -> Page {
    let body = html! {
        h1 { "Your session has ended" }
        p.problem role="alert" { "Nothing was changed. " a.link href=(place.link("/login")) { "Log in" } " and send the form again." }
    };
    Page::new("Your session has ended", body).bare().status(StatusCode::UNAUTHORIZED)
}

/// Returns the page of a failed request. `is_action` tells that a form has sent it.
pub(crate) fn problem(place: &PageAddress, problem: &Problem, is_action: bool) -> Page {
    let title = match problem.status {
        StatusCode::FORBIDDEN => "This is not allowed",
        StatusCode::NOT_FOUND => "This does not exist",
        StatusCode::SERVICE_UNAVAILABLE => "This is not available now",
        _ => "This did not work",
    };
    let may_pass = !is_action && matches!(problem.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::NOT_FOUND);
    let body = html! {
        h1 { (title) }
        p.problem role="alert" { (lines(&problem.text)) }
        p.quiet {
            @if is_action { "Go back to correct the form. Your browser has kept what you typed." }
            @else if problem.status == StatusCode::SERVICE_UNAVAILABLE { "This page tries again by itself. " a.link href=(place.with(&[])) { "Try now" } }
            @else { a.link href=(place.link("/")) { "See the cluster" } }
        }
    };
    Page { is_still: !may_pass, ..Page::new(title, body).status(problem.status) }
}
