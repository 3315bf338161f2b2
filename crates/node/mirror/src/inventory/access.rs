//! Reads the ACLs, quotas, users and broker settings of an inventory.

use super::facts::{Inventory, Limit, Part, Unseen, WithoutAcl};
use super::names::{acl_text, entity_text};
use super::scope::Scope;
use crate::query::is_unsupported;
use ottla_client::admin::{AclFilter, Brokers, Configs, QuotaFilter, Setting, Users};
use ottla_client::{Admin, RequestError};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;

/// The broker settings whose values decide whether a request of an application succeeds.
const OF_APPLICATIONS: [&str; 7] = [
    "auto.create.topics.enable",
    "group.max.session.timeout.ms",
    "group.min.session.timeout.ms",
    "num.partitions",
    "offset.metadata.max.bytes",
    "offsets.retention.minutes",
    "transaction.max.timeout.ms",
];

pub(super) async fn read(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) {
    let of_broker = seen(Part::BrokerSettings, broker_settings(admin).await, inventory);
    let relevant = of_broker.iter().flatten().filter(|setting| OF_APPLICATIONS.contains(&setting.name.as_str()));
    inventory.broker_settings = relevant.filter_map(|it| Some((it.name.clone(), it.value.clone()?))).collect_tree();
    if !scope.rules.acls.admits_nothing() {
        inventory.without_acl = of_broker.as_deref().map_or(WithoutAcl::Unknown, without_acl);
        read_acls(admin, scope, inventory).await;
    }
    if !scope.rules.quotas.admits_nothing() {
        read_quotas(admin, scope, inventory).await;
    }
    let users = seen(Part::Users, admin.list(Users::all()).await, inventory);
    inventory.users = users.unwrap_or_default().into_keys().collect_tree();
}

fn seen<T>(part: Part, result: Result<T, RequestError>, inventory: &mut Inventory) -> Option<T> {
    match &result {
        Ok(_) => {}
        Err(error) if is_unsupported(error) => inventory.unseen.push(Unseen { part, name: None, cause: None }),
        Err(error) => inventory.miss(part, None, error),
    }
    result.ok()
}

/// Returns the settings of the first broker that responds.
async fn broker_settings(admin: &Admin) -> Result<Vec<Setting>, RequestError> {
    let subject = "the list of brokers".to_owned();
    let mut found = Err(RequestError::Refused { subject, code: ErrorCode::BROKER_NOT_AVAILABLE, message: None });
    let mut brokers = admin.list(Brokers::all()).await?;
    brokers.sort_by_key(|broker| broker.id);
    for broker in brokers {
        found = admin.describe(Configs::broker(broker.id)).await;
        if !found.as_ref().is_err_and(RequestError::may_pass) {
            break;
        }
    }
    found
}

/// Brokers describe the setting only if their file has it.
fn without_acl(settings: &[Setting]) -> WithoutAcl {
    let given = settings.iter().find(|setting| setting.name == "allow.everyone.if.no.acl.found");
    match given.map(|setting| setting.value.as_deref()) {
        Some(None) => WithoutAcl::PerhapsEveryone,
        Some(Some(value)) if value.trim().eq_ignore_ascii_case("true") => WithoutAcl::Everyone,
        Some(Some(_)) | None => WithoutAcl::SuperUsers,
    }
}

async fn read_acls(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) {
    let listed = admin.list(AclFilter::all()).await;
    if listed.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::SECURITY_DISABLED)) {
        inventory.without_acl = WithoutAcl::NoAuthorizer;
        return;
    }
    match seen(Part::Acls, listed, inventory) {
        Some(acls) => inventory.acls.extend(acls.into_iter().filter(|acl| scope.rules.acls.admits(&acl_text(acl)))),
        None => inventory.without_acl = WithoutAcl::Unknown,
    }
}

async fn read_quotas(admin: &Admin, scope: Scope<'_>, inventory: &mut Inventory) {
    let Some(mut listed) = seen(Part::Quotas, admin.list(QuotaFilter::all()).await, inventory) else { return };
    // Kafka with ZooKeeper lists the quotas of addresses only on their own, and before 2.8 it refuses that.
    match admin.list(QuotaFilter::all().of_any("ip")).await {
        Err(error) if error.may_pass() => inventory.miss(Part::Quotas, None, &error),
        of_addresses => listed.extend(of_addresses.unwrap_or_default()),
    }
    for (entity, values) in listed {
        let text = entity_text(&entity);
        for (key, value) in values.into_iter().filter(|_| scope.rules.quotas.admits(&text)) {
            inventory.quotas.insert(format!("{key} of {text}"), Limit { entity: entity.clone(), key, value });
        }
    }
}
