//! DescribeClientQuotas: the quotas that the cluster stores (KIP-546).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData, ValueData,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::Refusal;
use ottla_metadata::image::QuotaEntity;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Filter condition for one entity type.
#[derive(PartialEq)]
enum Match<'a> {
    /// This name; None for the default entity.
    Name(Option<&'a str>),
    /// Any name.
    Any,
}

type Filter<'a> = BTreeMap<&'a str, Match<'a>>;

/// Returns the entities that match the filter, with their quotas.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeClientQuotasRequest<'a>>,
) -> DescribeClientQuotasResponse<'a> {
    let filter = if call.may(cx, Resource::Cluster) {
        filter(&call.request.components)
    } else {
        Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
    };
    let filter = match filter {
        Ok(filter) => filter,
        Err(refusal) => {
            return DescribeClientQuotasResponse {
                error_code: refusal.code.code(),
                error_message: refusal.message.map(Into::into),
                entries: None,
                ..DescribeClientQuotasResponse::default()
            };
        }
    };
    let image = cx.cluster.image();
    let mut entries: Vec<(&QuotaEntity, Vec<ValueData<'a>>)> = Vec::new();
    for (entity, key, value) in image.quotas().filter(|(entity, ..)| passes(&filter, entity, call.request.strict)) {
        let value = ValueData { key: key.to_owned().into(), value };
        match entries.last_mut().filter(|(last, _)| *last == entity) {
            Some((_, values)) => values.push(value),
            None => entries.push((entity, vec![value])),
        }
    }
    DescribeClientQuotasResponse {
        entries: Some(entries.into_iter().map(shown).collect()),
        ..DescribeClientQuotasResponse::default()
    }
}

fn shown<'a>((entity, values): (&QuotaEntity, Vec<ValueData<'a>>)) -> EntryData<'a> {
    let part = |(kind, name): &(String, Option<String>)| EntityData {
        entity_type: kind.clone().into(),
        entity_name: name.clone().map(Into::into),
    };
    EntryData { entity: entity.iter().map(part).collect(), values }
}

/// Returns whether an entity matches. A strict filter rejects entities with additional components.
fn passes(filter: &Filter<'_>, entity: &QuotaEntity, strict: bool) -> bool {
    let has = |(kind, wanted): (&&str, &Match<'_>)| {
        let name = entity.iter().find(|(own, _)| own == kind).map(|(_, name)| name.as_deref());
        name.is_some_and(|name| *wanted == Match::Any || *wanted == Match::Name(name))
    };
    filter.iter().all(has) && (!strict || entity.len() == filter.len())
}

fn filter<'a>(components: &'a [ComponentData<'_>]) -> Result<Filter<'a>, Refusal> {
    let wrong = |text: String| Err(Refusal::new(ErrorCode::INVALID_REQUEST, text));
    let mut filter = Filter::new();
    for component in components {
        let (kind, name) = (component.entity_type.as_ref(), component.match_.as_deref());
        if kind.is_empty() {
            return wrong("Invalid empty entity type.".to_owned());
        }
        if filter.contains_key(kind) {
            return wrong(format!("Entity type {kind} cannot appear more than once in the filter."));
        }
        if !["user", "client-id", "ip"].contains(&kind) {
            let text = format!("Unsupported entity type {kind}");
            return Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text));
        }
        let wanted = match (component.match_type, name) {
            (0, Some(name)) => Match::Name(Some(name)),
            (0, None) => return wrong("Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned()),
            (1, None) => Match::Name(None),
            (2, None) => Match::Any,
            (1 | 2, Some(_)) => {
                let kind = if component.match_type == 1 { "DEFAULT" } else { "SPECIFIED" };
                return wrong(format!("Request specified MATCH_TYPE_{kind}, but also specified a match string."));
            }
            (other, _) => return wrong(format!("Unknown match type {other}")),
        };
        filter.insert(kind, wanted);
    }
    if filter.contains_key("ip") && filter.len() > 1 {
        return wrong(
            "Invalid entity filter component combination. IP filter component should not be used with user or clientId \
             filter component."
                .to_owned(),
        );
    }
    Ok(filter)
}
