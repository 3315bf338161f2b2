//! The changes of ACLs, quotas, passwords and delegation tokens.

use super::change::{Change, Exchange, Outcomes, listed, outcome, unanswered};
use ottla_auth::audit::{Object, Outcome};
use ottla_auth::identity::groups::of_renewer;
use ottla_messages::alter_client_quotas::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use ottla_messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
};
use ottla_messages::create_acls::{CreateAclsRequest, CreateAclsResponse};
use ottla_messages::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use ottla_messages::delete_acls::{DeleteAclsFilter, DeleteAclsMatchingAcl};
use ottla_messages::delete_acls::{DeleteAclsRequest, DeleteAclsResponse};
use ottla_messages::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use ottla_messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use ottla_metadata::acl::{Operation, PatternType, Permission, Principal, ResourceType};
use ottla_wire::sasl::scram::ScramMechanism;
use ottla_wire::sasl::token::TokenHmac;
use std::fmt::Display;

pub(super) fn create_acls(
    _: &Exchange<'_>,
    request: &CreateAclsRequest<'_>,
    response: &CreateAclsResponse<'_>,
) -> Vec<Change> {
    let changes = request.creations.iter().enumerate().map(|(index, acl)| {
        let rule = Rule {
            resource_type: acl.resource_type,
            name: &acl.resource_name,
            pattern_type: acl.resource_pattern_type,
            principal: &acl.principal,
            host: &acl.host,
            operation: acl.operation,
            permission: acl.permission_type,
        };
        rule.change(
            response
                .results
                .get(index)
                .map_or_else(unanswered, |one| outcome(one.error_code, one.error_message.as_deref())),
        )
    });
    changes.collect()
}

/// Returns each ACL that was deleted, and each filter that has deleted none.
pub(super) fn delete_acls(
    _: &Exchange<'_>,
    request: &DeleteAclsRequest<'_>,
    response: &DeleteAclsResponse<'_>,
) -> Vec<Change> {
    let mut changes = Vec::new();
    for (index, filter) in request.filters.iter().enumerate() {
        let filter = Rule::of_filter(filter);
        match response.filter_results.get(index) {
            Some(one) if one.error_code != 0 => {
                changes.push(filter.change(outcome(one.error_code, one.error_message.as_deref())))
            }
            Some(one) if !one.matching_acls.is_empty() => {
                changes.extend(
                    one.matching_acls.iter().map(|acl| Rule::of_match(acl).change(outcome(acl.error_code, None))),
                );
            }
            Some(_) | None => changes.push(filter.change(Outcome::Failed("no ACL matches".to_owned()))),
        }
    }
    changes
}

pub(super) fn alter_client_quotas(
    _: &Exchange<'_>,
    request: &AlterClientQuotasRequest<'_>,
    response: &AlterClientQuotasResponse<'_>,
) -> Vec<Change> {
    let results = response.entries.iter().map(|one| {
        let parts = one.entity.iter().map(|part| quota_object(&part.entity_type, part.entity_name.as_deref()));
        (entity(parts), outcome(one.error_code, one.error_message.as_deref()))
    });
    let outcomes: Outcomes<_> = results.collect();
    let changes = request.entries.iter().map(|entry| {
        let mut objects =
            entity(entry.entity.iter().map(|part| quota_object(&part.entity_type, part.entity_name.as_deref())));
        let outcome = outcomes.of(&objects);
        let values = entry
            .ops
            .iter()
            .map(|one| if one.remove { format!("remove {}", one.key) } else { format!("{}={}", one.key, one.value) });
        let main = objects.pop().unwrap_or_else(|| Object::new("unknown", ""));
        Change { related: objects.pop(), ..Change::new(&main.kind, main.name, listed(values), outcome) }
            .quiet_if(request.validate_only)
    });
    changes.collect()
}

pub(super) fn alter_user_scram_credentials(
    _: &Exchange<'_>,
    request: &AlterUserScramCredentialsRequest<'_>,
    response: &AlterUserScramCredentialsResponse<'_>,
) -> Vec<Change> {
    let outcomes: Outcomes<_> = response
        .results
        .iter()
        .map(|one| (one.user.to_string(), outcome(one.error_code, one.error_message.as_deref())))
        .collect();
    let change = |verb: &str, user: &str, mechanism: i8| {
        let mechanism = ScramMechanism::of_number(mechanism).map_or("an unknown mechanism", ScramMechanism::name);
        Change::new(
            "user",
            Principal::user(user),
            format!("{verb} the password for {mechanism}"),
            outcomes.of(&user.to_owned()),
        )
    };
    let removed = request.deletions.iter().map(|one| change("remove", &one.name, one.mechanism));
    removed.chain(request.upsertions.iter().map(|one| change("set", &one.name, one.mechanism))).collect()
}

pub(super) fn create_delegation_token(
    exchange: &Exchange<'_>,
    request: &CreateDelegationTokenRequest<'_>,
    response: &CreateDelegationTokenResponse<'_>,
) -> Vec<Change> {
    let named = request.owner_principal_name.as_deref().filter(|name| !name.is_empty());
    let owner = named.map_or_else(|| exchange.peer.identity.principal.clone(), Principal::user);
    let renewers = request.renewers.iter().map(|one| {
        let renewer = Principal::new(&one.principal_type, &one.principal_name);
        of_renewer(renewer.as_str()).map_or(format!("renewer {renewer}"), |group| format!("member of {group}"))
    });
    let related = (!response.token_id.is_empty()).then(|| Object::new("delegation_token", &response.token_id));
    vec![Change { related, ..Change::new("user", owner, listed(renewers), outcome(response.error_code, None)) }]
}

pub(super) fn renew_delegation_token(
    exchange: &Exchange<'_>,
    request: &RenewDelegationTokenRequest<'_>,
    response: &RenewDelegationTokenResponse,
) -> Vec<Change> {
    vec![of_token(exchange, &request.hmac, request.renew_period_ms, response.error_code)]
}

pub(super) fn expire_delegation_token(
    exchange: &Exchange<'_>,
    request: &ExpireDelegationTokenRequest<'_>,
    response: &ExpireDelegationTokenResponse,
) -> Vec<Change> {
    vec![of_token(exchange, &request.hmac, request.expiry_time_period_ms, response.error_code)]
}

/// The request names a token by its secret, and the audit by its owner and its id.
fn of_token(exchange: &Exchange<'_>, hmac: &[u8], period_ms: i64, code: i16) -> Change {
    let hmac = TokenHmac::new(hmac);
    let key = exchange.peer.cx.config.tokens.key.as_ref();
    let token = key.and_then(|key| exchange.image.tokens().find(|token| key.sign(&token.token_id) == hmac));
    let id = token.map_or("<unknown>", |token| &token.token_id);
    let related = token.map(|token| Object::new("user", &token.owner));
    Change { related, ..Change::new("delegation_token", id, format!("period {period_ms} ms"), outcome(code, None)) }
}

fn quota_object(kind: &str, name: Option<&str>) -> Object {
    match (kind, name) {
        ("user", Some(name)) => Object::new(kind, Principal::user(name)),
        ("user" | "client-id" | "ip", name) => Object::new(kind, name.unwrap_or("<default>")),
        (_, name) => Object::new("unknown", name.unwrap_or_default()),
    }
}

/// Sorts the parts of a quota's entity, whose order a response need not keep. A user comes last.
fn entity(parts: impl Iterator<Item = Object>) -> Vec<Object> {
    let mut parts: Vec<_> = parts.collect();
    parts.sort();
    parts
}

/// An ACL or a filter, with the numbers of the protocol.
struct Rule<'a> {
    resource_type: i8,
    name: &'a str,
    pattern_type: i8,
    principal: &'a str,
    host: &'a str,
    operation: i8,
    permission: i8,
}

impl<'a> Rule<'a> {
    const ANY: &'static str = "ANY";

    fn of_filter(filter: &'a DeleteAclsFilter<'_>) -> Rule<'a> {
        Rule {
            resource_type: filter.resource_type_filter,
            name: filter.resource_name_filter.as_deref().unwrap_or(Rule::ANY),
            pattern_type: filter.pattern_type_filter,
            principal: filter.principal_filter.as_deref().unwrap_or(Rule::ANY),
            host: filter.host_filter.as_deref().unwrap_or(Rule::ANY),
            operation: filter.operation,
            permission: filter.permission_type,
        }
    }

    fn of_match(acl: &'a DeleteAclsMatchingAcl<'_>) -> Rule<'a> {
        Rule {
            resource_type: acl.resource_type,
            name: &acl.resource_name,
            pattern_type: acl.pattern_type,
            principal: &acl.principal,
            host: &acl.host,
            operation: acl.operation,
            permission: acl.permission_type,
        }
    }

    fn change(&self, outcome: Outcome) -> Change {
        let permission = word(Permission::from_code(self.permission));
        let operation = word(Operation::from_code(self.operation));
        let pattern = word(PatternType::from_code(self.pattern_type));
        let detail = format!("{permission} {operation} from {}, {pattern}", self.host);
        let kind = word(ResourceType::from_code(self.resource_type)).to_lowercase();
        Change { related: Some(Object::new("user", self.principal)), ..Change::new(&kind, self.name, detail, outcome) }
    }
}

fn word(value: Option<impl Display>) -> String {
    value.map_or(Rule::ANY.to_owned(), |value| value.to_string())
}
