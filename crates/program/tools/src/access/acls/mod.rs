//! `ottla acls`: adds, removes and lists access control lists, as `kafka-acls` does.

mod arguments;
mod binding;
mod wanted;

pub(crate) use arguments::Arguments;

use crate::connection::Trouble;
use crate::failure::{Failure, While};
use crate::output::{self, json};
use arguments::Action;
use binding::{Entry, Pattern};
use ottla_client::admin::{Acl, AclFilter, Operation, Pattern as Naming, ResourceKind};
use ottla_client::{Admin, Wait};
use ottla_metadata::acl::{Filter, Permission};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::BufRead;

/// Entries by the resources that they are about.
type Bindings = BTreeMap<Pattern, BTreeSet<Entry>>;

/// Does what the arguments say. Kafka's tool prints usage errors on standard error, and all others on standard output.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let action = arguments.action()?;
    for principals in [&arguments.allow_principal, &arguments.deny_principal, &arguments.principal] {
        wanted::principals(principals).map_err(report)?;
    }
    let open = || arguments.connection.open().map_err(report);
    let done = match action {
        Action::Add => {
            let wanted = wanted::to_add(arguments)?;
            add(&open()?, wanted)
        }
        Action::Remove => {
            let wanted = wanted::bindings(arguments)?;
            remove(&open()?, &wanted, arguments.force)
        }
        Action::List => {
            let patterns = wanted::patterns(arguments);
            let principals = wanted::principals(&arguments.principal)?;
            list(&open()?, &patterns, &principals)
        }
    };
    done.map_err(report)
}

fn report(reason: impl fmt::Display) -> Failure {
    output::problem(format_args!("Error while executing ACL command: {reason}"));
    Failure::silent()
}

fn add(admin: &Admin, wanted: Bindings) -> Result<(), Trouble> {
    for (pattern, mut entries) in wanted {
        let present = find(admin, Some(&pattern))?.remove(&pattern).unwrap_or_default();
        for entry in entries.intersection(&present) {
            output::line(format_args!("Acl (pattern={pattern}, entry={entry}) already exists."));
        }
        entries.retain(|entry| !present.contains(entry));
        if entries.is_empty() {
            continue;
        }
        output::line(format_args!("Adding ACLs for resource `{pattern}`: \n {}\n", Lines(&entries)));
        let acls: Vec<Acl> = entries.iter().map(|entry| rule(&pattern, entry)).collect();
        for result in admin.create(acls).wait()? {
            result?;
        }
    }
    Ok(())
}

/// An entry as the cluster knows it.
fn rule(pattern: &Pattern, entry: &Entry) -> Acl {
    Acl {
        allows: is_allowed(entry),
        principal: entry.principal.clone(),
        host: entry.host.clone(),
        operation: Operation::of(entry.operation),
        kind: ResourceKind::of(pattern.resource_type),
        name: pattern.name.clone(),
        pattern: Naming::of(pattern.pattern_type),
    }
}

fn is_allowed(entry: &Entry) -> bool {
    entry.permission == Permission::Allow.code()
}

/// The rules of the resources that a pattern means.
fn filter(pattern: &Pattern) -> AclFilter {
    let (kind, name) = (ResourceKind::of(pattern.resource_type), pattern.name.as_str());
    match pattern.pattern_type {
        Filter::MATCH => AclFilter::all().holding_for(kind, name),
        Filter::ANY => AclFilter::all().on(kind, name),
        code => AclFilter::all().on(kind, name).read_as(Naming::of(code)),
    }
}

/// Sends all filters in one request, because one of them may remove the caller's own right to do so.
fn remove(admin: &Admin, wanted: &Bindings, is_sure: bool) -> Result<(), Trouble> {
    let mut filters = Vec::new();
    for (pattern, entries) in wanted {
        let question = if entries.is_empty() {
            format!("Are you sure you want to delete all ACLs for resource filter `{pattern}`? (y/n)")
        } else {
            format!(
                "Are you sure you want to remove ACLs: \n {}\n from resource filter `{pattern}`? (y/n)",
                Lines(entries)
            )
        };
        if !is_sure && !is_confirmed(&question)? {
            continue;
        }
        if entries.is_empty() {
            filters.push(filter(pattern));
        }
        for entry in entries {
            let one = filter(pattern).principal(&entry.principal).host(&entry.host);
            filters.push(one.operation(Operation::of(entry.operation)).allowing(is_allowed(entry)));
        }
    }
    if filters.is_empty() {
        return Ok(());
    }
    let results = admin.delete(filters).wait()?;
    results.iter().flatten().cloned().for_each(name_removed);
    Ok(results.into_iter().try_for_each(|result| result.map(drop))?)
}

/// Names on standard error the ACLs that one filter has removed. A filter may match many resources.
fn name_removed(acls: Vec<Acl>) {
    let removed = by_resource(acls);
    if removed.is_empty() {
        output::note("A filter matches no ACL, and has removed nothing.");
    }
    for (pattern, entries) in &removed {
        output::note(format_args!("Removed ACLs of resource `{pattern}`:\n{}", Lines(entries)));
    }
}

fn list(admin: &Admin, patterns: &BTreeSet<Pattern>, principals: &BTreeSet<String>) -> Result<(), Trouble> {
    let mut found = Bindings::new();
    if patterns.is_empty() {
        found = find(admin, None)?;
    }
    for pattern in patterns {
        for (pattern, entries) in find(admin, Some(pattern))? {
            found.entry(pattern).or_default().extend(entries);
        }
    }
    if principals.is_empty() {
        print(&found);
    }
    for principal in principals {
        output::line(format_args!("ACLs for principal `{principal}`"));
        let mut own = found.clone();
        own.values_mut().for_each(|entries| entries.retain(|entry| entry.principal == *principal));
        own.retain(|_, entries| !entries.is_empty());
        print(&own);
    }
    Ok(())
}

fn print(bindings: &Bindings) {
    for (pattern, entries) in bindings {
        entries.iter().for_each(|entry| json::item(|| binding::as_json(pattern, entry)));
        output::line(format_args!("Current ACLs for resource `{pattern}`:\n{}\n", Lines(entries)));
    }
}

/// Returns the ACLs of the resources that a pattern means, or all.
fn find(admin: &Admin, pattern: Option<&Pattern>) -> Result<Bindings, Trouble> {
    Ok(by_resource(admin.list(pattern.map_or_else(AclFilter::all, filter)).wait()?))
}

fn by_resource(acls: Vec<Acl>) -> Bindings {
    let mut found = Bindings::new();
    for acl in acls {
        let permission = if acl.allows { Permission::Allow } else { Permission::Deny };
        let entry = Entry {
            principal: acl.principal,
            host: acl.host,
            operation: acl.operation as i8,
            permission: permission.code(),
        };
        let (resource_type, pattern_type) = (acl.kind as i8, acl.pattern as i8);
        found.entry(Pattern { resource_type, name: acl.name, pattern_type }).or_default().insert(entry);
    }
    found
}

fn is_confirmed(question: &str) -> Result<bool, Trouble> {
    output::line(question);
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer).during(|| "read the answer from standard input".to_owned())?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

/// Entries as Kafka's tool prints them: a line for each, after a tab.
struct Lines<'a>(&'a BTreeSet<Entry>);

impl fmt::Display for Lines<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, entry) in self.0.iter().enumerate() {
            let separator = if at == 0 { "" } else { "\n" };
            write!(f, "{separator}\t{entry}")?;
        }
        Ok(())
    }
}
