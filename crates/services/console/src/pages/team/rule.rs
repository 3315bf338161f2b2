//! One ACL: in words, in a URL, as a shell command, and the forms that add and remove it.

use super::tabs;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::{plain, visible};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_client::admin::{Acl, AclFilter, Operation, Pattern, ResourceKind};
use ottla_metadata::acl::{self, CLUSTER_NAME, ResourceType, WILDCARD};

/// Each kind of resource with its word in URLs, which is also its option of `ottla acls`, and its word in sentences.
pub(super) const KINDS: [(ResourceKind, &str, &str); 6] = [
    (ResourceKind::Topic, "topic", "topic"),
    (ResourceKind::Group, "group", "group"),
    (ResourceKind::Cluster, "cluster", "cluster"),
    (ResourceKind::TransactionalId, "transactional-id", "transactional id"),
    (ResourceKind::DelegationToken, "delegation-token", "delegation token"),
    (ResourceKind::User, "user-principal", "user"),
];

/// Returns the kind of a word of a URL. Without one it is a topic.
pub(super) fn kind(word: &str) -> ResourceKind {
    KINDS.iter().find(|(_, known, _)| *known == word).map_or(ResourceKind::Topic, |(kind, ..)| *kind)
}

/// Returns the words of a kind for URLs and for sentences.
fn words(kind: ResourceKind) -> (&'static str, &'static str) {
    KINDS.iter().find(|(known, ..)| *known == kind).map_or(("", "resource"), |(_, word, noun)| (word, noun))
}

/// Returns the operations that resources of a kind have.
pub(super) fn operations(kind: ResourceKind) -> &'static [acl::Operation] {
    ResourceType::from_code(kind as i8).map_or(&[], ResourceType::operations)
}

/// Returns `User:alice` for `alice`. A principal with its type stays as it is.
pub(super) fn principal(user: &str) -> String {
    let has_type =
        user.split_once(':').is_some_and(|(kind, _)| kind.starts_with(char::is_uppercase) && !kind.contains('='));
    if has_type { user.to_owned() } else { format!("User:{user}") }
}

/// Returns whom a rule is about, as people say it.
pub(super) fn who(principal: &str) -> &str {
    match principal.strip_prefix("User:") {
        Some(WILDCARD) => "everybody",
        Some(name) => name,
        None => principal,
    }
}

/// Returns what a rule is about, as people say it.
pub(super) fn what(acl: &Acl) -> String {
    let (noun, name) = (words(acl.kind).1, &acl.name);
    match acl.pattern {
        _ if acl.kind == ResourceKind::Cluster => "the cluster".to_owned(),
        Pattern::Prefixed => format!("{noun}s that begin with {name}"),
        Pattern::Literal if name == WILDCARD => format!("all {noun}s"),
        Pattern::Literal | Pattern::Unknown => format!("{noun} {name}"),
    }
}

/// Returns a rule as a clause: "allows alice Read on topic orders".
pub(super) fn clause(acl: &Acl) -> String {
    let verb = if acl.allows { "allows" } else { "denies" };
    let operation =
        if acl.operation == Operation::All { "everything".to_owned() } else { format!("{:?}", acl.operation) };
    let from = if acl.host == WILDCARD { String::new() } else { format!(" from {}", acl.host) };
    format!("{verb} {} {operation} on {}{from}", who(&acl.principal), what(acl))
}

/// Returns the link to a form that is filled with a rule.
pub(super) fn link(place: &PageAddress, path: &str, acl: &Acl) -> String {
    let fields = fields(acl);
    tabs::link(place, path, &fields.each_ref().map(|(name, value)| (*name, value.as_str())))
}

fn fields(acl: &Acl) -> [(&'static str, String); 7] {
    [
        ("effect", if acl.allows { "allow" } else { "deny" }.to_owned()),
        ("user", acl.principal.clone()),
        ("operation", format!("{:?}", acl.operation)),
        ("kind", words(acl.kind).0.to_owned()),
        ("pattern", if acl.pattern == Pattern::Prefixed { "prefixed" } else { "literal" }.to_owned()),
        ("name", acl.name.clone()),
        ("host", acl.host.clone()),
    ]
}

fn all_operations() -> impl Iterator<Item = Operation> {
    acl::Operation::ALL.iter().map(|operation| Operation::of(operation.code()))
}

/// Reads the fields of a rule. They stay as they are, so that the rule that was shown is the one that is removed.
fn parse<'a>(field: &dyn Fn(&str) -> &'a str) -> Result<Acl, Problem> {
    let operation = all_operations().find(|operation| format!("{operation:?}") == field("operation"));
    let is_whole = ["allow", "deny"].contains(&field("effect")) && KINDS.iter().any(|kind| kind.1 == field("kind"));
    Ok(Acl {
        allows: field("effect") == "allow",
        principal: field("user").to_owned(),
        host: field("host").to_owned(),
        operation: operation.filter(|_| is_whole).ok_or_else(|| Problem::bad("This is no whole rule."))?,
        kind: kind(field("kind")),
        name: field("name").to_owned(),
        pattern: if field("pattern") == "prefixed" { Pattern::Prefixed } else { Pattern::Literal },
    })
}

/// Completes a rule as it was typed.
fn typed(mut acl: Acl) -> Result<Acl, Problem> {
    let (user, host) = (acl.principal.trim(), acl.host.trim());
    if user.is_empty() || (acl.name.trim().is_empty() && acl.kind != ResourceKind::Cluster) {
        return Err(Problem::bad("A rule needs a user and the name of a resource. Both can be * for all."));
    }
    let known: Vec<Operation> = operations(acl.kind).iter().map(|one| Operation::of(one.code())).collect();
    if acl.operation != Operation::All && !known.contains(&acl.operation) {
        let (noun, operation) = (words(acl.kind).1, acl.operation);
        return Err(Problem::bad(format!("A {noun} has no operation {operation:?}. Choose All or one of {known:?}.")));
    }
    (acl.principal, acl.host) = (principal(user), if host.is_empty() { WILDCARD } else { host }.to_owned());
    acl.name = acl.name.trim().to_owned();
    Ok(if acl.kind == ResourceKind::Cluster { acl.on(ResourceKind::Cluster, CLUSTER_NAME) } else { acl })
}

fn shell(cx: &PageContext, verb: &str, acl: &Acl) -> String {
    let effect = if acl.allows { "allow" } else { "deny" };
    let (principal, host) = (format!("--{effect}-principal"), format!("--{effect}-host"));
    let (operation, kind) = (format!("{:?}", acl.operation), format!("--{}", words(acl.kind).0));
    let mut arguments = vec![verb, &principal, &acl.principal, "--operation", &operation, &kind];
    if acl.kind != ResourceKind::Cluster {
        arguments.push(&acl.name);
    }
    if acl.pattern == Pattern::Prefixed {
        arguments.extend(["--resource-pattern-type", "prefixed"]);
    }
    if acl.host != WILDCARD {
        arguments.extend([host.as_str(), &acl.host]);
    }
    cx.shell("acls", &arguments)
}

pub(super) async fn show_add(cx: &PageContext) -> Outcome {
    Ok(render_add(&cx.place).into())
}

pub(super) fn render_add(place: &PageAddress) -> Page {
    let field = |name: &'static str, label: &'static str| Field::new(name, label).value(place.parameter(name));
    let names: Vec<String> = all_operations().map(|operation| format!("{operation:?}")).collect();
    let operations: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), name.as_str())).collect();
    let operation = place.query.get("operation").unwrap_or("Read");
    let fields = html! {
        (field("effect", "The rule").select(&[("allow", "allows"), ("deny", "denies, whatever other rules allow")]))
        (field("user", "User").hint("A name, or * for everybody.").required().text())
        (Field::new("operation", "Operation").value(operation).hint("A consumer needs Read on its topics and on its group. A producer needs Write.").select(&operations))
        (field("kind", "On").select(&KINDS.map(|(_, word, noun)| (word, noun))))
        (field("pattern", "Whose name").select(&[("literal", "is"), ("prefixed", "begins with")]))
        (field("name", "Name").hint("* stands for all. The cluster needs no name.").text())
        (field("host", "From address").hint("Empty or * for every address.").text())
    };
    let form = form::post(place.link("/access/add-rule"), fields, Submit::Go("Add the rule"));
    tabs::form_page(place, "Add a rule", "/access", &form)
}

pub(super) async fn add(cx: &PageContext) -> Outcome {
    let acl = typed(parse(&|name| cx.field(name))?)?;
    cx.audit(clause(&acl));
    cx.admin().await?.create(acl.clone()).await?;
    tabs::settle(cx, &|| Box::pin(has(cx, &acl, true))).await;
    Ok(Answer::done(question(&cx.place, &acl), format!("A new rule {}.", clause(&acl)), shell(cx, "--add", &acl)))
}

pub(super) async fn show_remove(cx: &PageContext) -> Outcome {
    let acl = parse(&|name| cx.query(name))?;
    let fields = html! { @for (name, value) in fields(&acl) { (form::hidden(name, &value)) } };
    let body = html! {
        p { "This rule " (visible(&clause(&acl))) "." }
        p { @if acl.allows { "Clients that depend on it are refused at once." } @else { "Without it, other rules may allow that." } }
        (form::post(cx.place.link("/access/remove-rule"), fields, Submit::Danger("Remove the rule")))
        (form::shell(shell(cx, "--remove", &acl)))
    };
    Ok(tabs::form_page(&cx.place, "Remove a rule", "/access", &body).into())
}

pub(super) async fn remove(cx: &PageContext) -> Outcome {
    let acl = parse(&|name| cx.field(name))?;
    cx.audit(clause(&acl));
    if cx.admin().await?.delete(AclFilter::only(acl.clone())).await?.is_empty() {
        return Err(Problem::missing(format!("There is no rule that {}.", plain(&clause(&acl)))));
    }
    tabs::settle(cx, &|| Box::pin(has(cx, &acl, false))).await;
    let sentence = format!("The rule that {} is removed.", clause(&acl));
    Ok(Answer::done(question(&cx.place, &acl), sentence, shell(cx, "--remove", &acl)))
}

/// Returns whether a broker shows the rule as expected, or shows no rules to this user any more.
async fn has(cx: &PageContext, acl: &Acl, is_expected: bool) -> bool {
    let Ok(admin) = cx.admin().await else { return true };
    admin.list(AclFilter::only(acl.clone())).await.map_or(true, |found| found.is_empty() != is_expected)
}

/// Returns the link to the question whose answer a rule changes.
fn question(place: &PageAddress, acl: &Acl) -> String {
    if acl.pattern == Pattern::Prefixed || acl.name == WILDCARD {
        return place.link("/access");
    }
    let user = acl.principal.strip_prefix("User:").unwrap_or(&acl.principal);
    tabs::link(place, "/access", &[("user", user), ("kind", words(acl.kind).0), ("name", &acl.name)])
}
