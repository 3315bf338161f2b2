//! ACLs.

use super::resource::{Resource, constant, list};
use crate::error::RestError;
use crate::request::{Answer, Call, Fields, Outcome};
use bytes::Bytes;
use ottla_client::admin::{Acl, AclFilter, Operation, Pattern, ResourceKind};
use ottla_net::http::{Response, StatusCode, escape, header, header_value};
use serde_json::{Map, Value};
use std::fmt::Debug;

/// The parameters of a filter that a deletion must have.
const REQUIRED: [&str; 4] = ["resource_type", "pattern_type", "operation", "permission"];
/// Above the number of each kind, pattern and operation.
const NUMBERS_END: i8 = 32;

pub(super) async fn search(call: &Call) -> Outcome {
    let (filter, matched) = filter(call)?;
    let mut acls = call.admin().list(filter).await?;
    acls.retain(|acl| matched.is_none_or(|name| holds_for(acl, name)));
    list(call, "KafkaAcl", resources(call, &acls))
}

pub(super) async fn create(call: &Call) -> Outcome {
    let acl = read(call.fields()?)?;
    let location = header_value(resource(call, &acl).url()).ok();
    call.admin().create(acl).await?;
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = StatusCode::CREATED;
    response.headers_mut().extend(location.map(|url| (header::LOCATION, url)));
    Ok(Answer::Raw(response))
}

pub(super) async fn create_all(call: &Call) -> Outcome {
    let acls: Vec<Acl> = call.fields()?.need_objects("data")?.into_iter().map(read).collect::<Result<_, _>>()?;
    call.admin().create(acls).await?.into_iter().collect::<Result<(), _>>()?;
    Ok(Answer::Empty)
}

pub(super) async fn delete(call: &Call) -> Outcome {
    if let Some(name) = REQUIRED.iter().find(|name| call.query.get(name).is_none_or(str::is_empty)) {
        return Err(RestError::bad(format_args!("{name} cannot be unspecified or UNKNOWN")));
    }
    let (admin, mut deleted) = (call.admin(), Vec::new());
    let filters = match filter(call)? {
        (filter, None) => vec![filter],
        (filter, Some(name)) => {
            admin.list(filter).await?.into_iter().filter(|acl| holds_for(acl, name)).map(AclFilter::only).collect()
        }
    };
    for filter in filters {
        deleted.extend(admin.delete(filter).await?);
    }
    Ok(Answer::Json(Map::from_iter([("data".to_owned(), Value::from(resources(call, &deleted)))]).into()))
}

/// Returns the filter of the query, and the name of `pattern_type=MATCH`, which is applied here.
fn filter(call: &Call) -> Result<(AclFilter, Option<&str>), RestError> {
    let text = |name: &str| call.query.get(name).filter(|text| !text.is_empty());
    let chosen = |name: &str| text(name).filter(|text| !text.eq_ignore_ascii_case("ANY"));
    let (mut filter, mut matched) = (AclFilter::all(), None);
    if let Some(kind) = chosen("resource_type") {
        filter = filter.kind(named("resource_type", kind, ResourceKind::of)?);
    }
    match chosen("pattern_type") {
        Some(pattern) if pattern.eq_ignore_ascii_case("MATCH") => matched = text("resource_name"),
        Some(pattern) => filter = filter.read_as(named("pattern_type", pattern, Pattern::of)?),
        None => {}
    }
    if let Some(operation) = chosen("operation") {
        filter = filter.operation(named("operation", operation, Operation::of)?);
    }
    if let Some(permission) = chosen("permission") {
        filter = filter.allowing(allows(permission)?);
    }
    filter = text("resource_name").filter(|_| matched.is_none()).into_iter().fold(filter, AclFilter::named);
    filter = text("principal").into_iter().fold(filter, AclFilter::principal);
    Ok((text("host").into_iter().fold(filter, AclFilter::host), matched))
}

fn holds_for(acl: &Acl, name: &str) -> bool {
    if acl.pattern == Pattern::Prefixed { name.starts_with(&acl.name) } else { acl.name == name || acl.name == "*" }
}

fn read(fields: Fields<'_>) -> Result<Acl, RestError> {
    let text = |name| fields.need::<String>(name);
    Ok(Acl {
        kind: named("resource_type", &text("resource_type")?, ResourceKind::of)?,
        name: text("resource_name")?,
        pattern: named("pattern_type", &text("pattern_type")?, Pattern::of)?,
        principal: text("principal")?,
        host: text("host")?,
        operation: named("operation", &text("operation")?, Operation::of)?,
        allows: allows(&text("permission")?)?,
    })
}

fn allows(permission: &str) -> Result<bool, RestError> {
    match permission.to_ascii_uppercase().as_str() {
        "ALLOW" => Ok(true),
        "DENY" => Ok(false),
        _ => Err(RestError::bad(format_args!("permission cannot be {permission}"))),
    }
}

/// Returns the variant that v3 spells as `text`.
fn named<T: Debug>(field: &str, text: &str, of: fn(i8) -> T) -> Result<T, RestError> {
    let found = (1..NUMBERS_END).map(of).find(|variant| spelled(variant).eq_ignore_ascii_case(text));
    let known = found.filter(|variant| spelled(variant) != "UNKNOWN");
    known.ok_or_else(|| RestError::bad(format_args!("{field} cannot be {text}")))
}

pub(super) fn spelled(variant: &dyn Debug) -> String {
    constant(&format!("{variant:?}"))
}

/// Returns the operations that an ACL can name one by one.
pub(super) fn operations() -> impl Iterator<Item = Operation> {
    (1..NUMBERS_END).map(Operation::of).filter(|operation| !matches!(operation, Operation::All | Operation::Unknown))
}

fn resources(call: &Call, acls: &[Acl]) -> Vec<Resource> {
    let mut acls: Vec<&Acl> = acls.iter().collect();
    acls.sort_by_key(|acl| {
        (acl.kind as i8, &acl.name, acl.pattern as i8, &acl.principal, &acl.host, acl.operation as i8, acl.allows)
    });
    acls.into_iter().map(|acl| resource(call, acl)).collect()
}

fn resource(call: &Call, acl: &Acl) -> Resource {
    let fields = [
        ("resource_type", spelled(&acl.kind)),
        ("resource_name", acl.name.clone()),
        ("pattern_type", spelled(&acl.pattern)),
        ("principal", acl.principal.clone()),
        ("host", acl.host.clone()),
        ("operation", spelled(&acl.operation)),
        ("permission", (if acl.allows { "ALLOW" } else { "DENY" }).to_owned()),
    ];
    let query =
        fields.each_ref().map(|(name, value)| format!("{name}={}", escape(value).replace("%2A", "*"))).join("&");
    let resource = Resource::new(call, "KafkaAcl", format_args!("/acls?{query}"), None);
    fields.into_iter().fold(resource, |resource, (name, value)| resource.with(name, value))
}
