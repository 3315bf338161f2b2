//! The first Access page: the question, its answer, and all ACLs.

use super::question::{Question, Reason, meaning};
use super::rule;
use super::tabs::{self, Listed};
use crate::parts::PageAddress;
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::{plain, visible};
use crate::visit::{Outcome, Page, PageContext, Problem, Resource, Rights};
use maud::{Html, html};
use ottla_client::admin::{Acl, AclFilter, Operation, ResourceKind};

/// What the page shows.
struct Data {
    acls: Listed<Vec<Acl>>,
    question: Option<Question>,
    /// What the brokers report, if the question is about the user who asks.
    own_rights: Option<Rights>,
    /// Whom the brokers take the user for.
    own_principal: String,
    may_alter: bool,
}

/// An ACL in the list.
struct Line<'a> {
    acl: &'a Acl,
    /// The whole rule, which tells lines apart and is searched.
    clause: String,
}

impl Row for Line<'_> {
    fn name(&self) -> &str {
        &self.clause
    }

    fn key(&self, sort: &str) -> Key<'_> {
        Key::Text(if sort == "resource" { &self.acl.name } else { &self.acl.principal })
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let question = Question::parse(&|name| cx.query(name)).map_err(Problem::bad)?;
    let without_right =
        "You may not see the rules; that takes Describe on the cluster. You can ask about your own rights.";
    let acls = tabs::listed(cx.admin().await?.list(AclFilter::all()).await, without_right)?;
    let own_principal = cx.user.principal.clone();
    let own_rights = match question.as_ref().filter(|one| one.principal == own_principal && one.host.is_none()) {
        Some(question) => own_rights(cx, question).await,
        None => None,
    };
    let may_alter = tabs::may(cx, Operation::Alter).await?;
    Ok(render(&cx.place, &Data { acls, question, own_rights, own_principal, may_alter }).into())
}

/// Returns what the brokers report. They report nothing for a resource that is missing or hidden.
async fn own_rights(cx: &PageContext, question: &Question) -> Option<Rights> {
    let resource = match question.kind {
        ResourceKind::Topic => Resource::Topic(&question.name),
        ResourceKind::Group => Resource::Group(&question.name),
        ResourceKind::Cluster => Resource::Cluster,
        ResourceKind::TransactionalId | ResourceKind::DelegationToken | ResourceKind::User | ResourceKind::Unknown => {
            return None;
        }
    };
    cx.rights(resource).await.ok().filter(|rights| rights.allows(Operation::Describe))
}

fn render(place: &PageAddress, data: &Data) -> Page {
    let body = html! {
        (ask(place, data))
        @if let Some(question) = &data.question { (answer(place, data, question)) }
        h2 { "Rules " small { "all ACLs of the cluster" } }
        @match &data.acls {
            Ok(acls) => (list(place, acls, data.may_alter)),
            Err(why) => p.empty { (why) },
        }
    };
    let button = (data.may_alter && data.acls.is_ok()).then_some(("Add a rule…", "/access/add-rule"));
    tabs::page(place, "Rights", button, &body)
}

fn ask(place: &PageAddress, data: &Data) -> Html {
    let user = place.query.get("user").unwrap_or(rule::who(&data.own_principal));
    html! {
        form.question method="get" action=(place.link("/access")) {
            label { "What may " input name="user" value=(plain(user)) required placeholder="alice"; }
            label { "do with the " select name="kind" {
                @for (_, word, noun) in rule::KINDS { option value=(word) selected[word == place.parameter("kind")] { (noun) } }
            } }
            input name="name" value=(plain(place.parameter("name"))) aria-label="Name of the resource" placeholder="its name";
            label { "from " input name="host" value=(plain(place.parameter("host"))) placeholder="any address"; }
            button.go { "Answer" }
        }
    }
}

fn answer(place: &PageAddress, data: &Data, question: &Question) -> Html {
    if data.acls.is_err() && data.own_rights.is_none() {
        return html! { p.empty { "Without the rules, the brokers answer only about you, and about what you may see." } };
    }
    let acls = data.acls.as_deref().unwrap_or_default();
    let reasons = question.answer(acls);
    let is_allowed = |(operation, reason): &(Operation, Reason)| match &data.own_rights {
        Some(rights) => rights.allows(*operation),
        None => matches!(reason, Reason::Rule(acl) if acl.allows),
    };
    let allowed: Vec<String> =
        reasons.iter().filter(|one| is_allowed(one)).map(|(one, _)| format!("{one:?}")).collect();
    let (who, what) = (rule::who(&question.principal), rule::what(&question.allowance(Operation::All)));
    let sentence = match allowed.split_last() {
        None => format!("No rule lets {who} do anything with {what}."),
        Some(_) if allowed.len() == reasons.len() => format!("{who} may do everything with {what}."),
        Some((last, [])) => format!("{who} may {last} {what}."),
        Some((last, others)) => format!("{who} may {} and {last} {what}.", others.join(", ")),
    };
    let columns =
        [Column::text("Operation"), Column::text("Meaning").wide(), Column::text("Allowed"), Column::text("Why")];
    let rows = html! { @for one in &reasons { (reason_row(place, data, question, one, is_allowed(one))) } };
    html! {
        h2 { (visible(&sentence)) }
        div.answer { (table::plain(&columns, rows)) }
        @if question.lacks_address(acls) { p.warn { "Some rules hold only for certain addresses. Name one to have them counted." } }
        @if data.own_rights.is_none() { p.quiet { "This answer counts only the rules. It leaves out those of the user's groups, and a user in the brokers' super.users may do everything." } }
    }
}

fn reason_row(
    place: &PageAddress,
    data: &Data,
    question: &Question,
    row: &(Operation, Reason),
    is_allowed: bool,
) -> Html {
    let (operation, reason) = row;
    let deciding = match reason {
        Reason::Rule(acl) if acl.allows == is_allowed => Some(acl),
        Reason::Rule(_) | Reason::Unmentioned | Reason::NoRules => None,
    };
    let why = match (deciding, reason) {
        _ if data.acls.is_err() => "The brokers report it.".to_owned(),
        (Some(acl), _) if acl.operation == *operation || acl.operation == Operation::All => {
            format!("A rule {}.", rule::clause(acl))
        }
        (Some(acl), _) => format!("A rule {}, which includes {operation:?}.", rule::clause(acl)),
        (None, Reason::NoRules) if is_allowed => {
            "You are a super user, or resources without rules are open.".to_owned()
        }
        (None, _) if is_allowed => "You are a super user, or a rule for the console's address allows it.".to_owned(),
        (None, Reason::Rule(_)) => "The brokers refuse it from the console's address.".to_owned(),
        (None, Reason::NoRules) => {
            "It has no rules at all; allow.everyone.if.no.acl.found=true would open it.".to_owned()
        }
        (None, Reason::Unmentioned) => "No rule allows it.".to_owned(),
    };
    html! { tr {
        td.name { (format!("{operation:?}")) }
        td.wide.quiet { (meaning(question.kind, *operation)) }
        @if is_allowed { td.yes { "yes" } } @else if deciding.is_some() { td.bad { "denied" } } @else { td.quiet { "no" } }
        td.wrap {
            (visible(&why)) " "
            @if let (true, Some(acl)) = (data.may_alter, deciding) {
                a.act href=(rule::link(place, "/access/remove-rule", acl)) { "Remove the rule…" }
            } @else if data.may_alter && data.acls.is_ok() && !is_allowed {
                a.act href=(rule::link(place, "/access/add-rule", &question.allowance(*operation))) { "Allow…" }
            }
        }
    } }
}

fn list(place: &PageAddress, acls: &[Acl], may_alter: bool) -> Html {
    if acls.is_empty() {
        return html! { p.empty { "There are no rules yet." } };
    }
    let cut = table::cut(place, acls.iter().map(|acl| Line { acl, clause: rule::clause(acl) }).collect(), "user");
    let columns = [
        Column::text("User").sorted("user"),
        Column::text("Operation"),
        Column::text("On").sorted("resource"),
        Column::text("From").wide(),
        Column::number("Actions"),
    ];
    let rows = html! { @for Line { acl, .. } in &cut.rows { tr {
        td.name { (visible(rule::who(&acl.principal))) }
        td { @if acl.allows { i { "may " } } @else { span.bad { "may not " } } (format!("{:?}", acl.operation)) }
        td.wrap { (visible(&rule::what(acl))) }
        td.wide { @if acl.host == "*" { i { "any address" } } @else { (visible(&acl.host)) } }
        td.n { @if may_alter { a.act href=(rule::link(place, "/access/remove-rule", acl)) { "Remove…" } } }
    } } };
    html! { (table::bar(place, &cut.range, "Find a user or a name", html! {})) (table::table(place, &columns, "user", rows)) }
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let acls = vec![
        Acl::allow("User:alice").to(Operation::Read).on_prefix(ResourceKind::Topic, "ord"),
        Acl::allow("User:alice").to(Operation::Read).on(ResourceKind::Group, "billing"),
        Acl::deny("User:*").to(Operation::Delete).on(ResourceKind::Topic, "*"),
        Acl::allow("User:shop").to(Operation::Write).on(ResourceKind::Topic, "orders").from("10.0.4.17"),
        Acl::allow("User:operator").to(Operation::Describe),
    ];
    let question = Question::parse(&|name| place.parameter(name)).unwrap();
    render(
        place,
        &Data { acls: Ok(acls), question, own_rights: None, own_principal: "User:admin".into(), may_alter: true },
    )
}
