//! Copies ACLs and quotas, and names the users whose passwords cannot be copied.

use super::round::{Findings, Round, trouble_here};
use crate::plan::access::{self, acl_name, acl_text, entity_text};
use crate::query::is_unsupported;
use crate::status::Trouble;
use ottla_client::admin::{Acl, AclFilter, Quota, QuotaEntity, QuotaFilter, Users};
use ottla_client::{Admin, RequestError};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The kinds of the journal's entries.
const ACL: &str = "acl";
const QUOTA: &str = "quota";
/// The most ACLs in one request.
const ACLS_MAX: usize = 1_000;
const SKIP_ACLS: &str = "set acls.exclude=.* in the mirror's settings";

/// One value of an entity's quotas.
struct Limit {
    entity: QuotaEntity,
    key: String,
    value: f64,
}

/// Adds the source's ACLs, and removes the copies of those that it has removed.
pub(super) async fn copy_acls(round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    if round.rules.acls.admits_nothing() {
        return Ok(());
    }
    let source = acls(&round.there).await.map_err(|error| {
        let remedy = format!("Allow the mirror's login Describe on the cluster there, or {SKIP_ACLS}.");
        Trouble::new(format!("The source's ACLs cannot be read: {error}."), remedy)
    })?;
    // A source whose authorizer is turned off has not removed its ACLs.
    let Some(mut source) = source else { return Ok(()) };
    source.retain(|_, acl| round.rules.acls.admits(&acl_text(acl)));
    let mut copied: BTreeMap<String, Vec<()>> = round.journal.all(ACL);
    if source.is_empty() && copied.is_empty() {
        return Ok(());
    }
    let ours = acls(&round.here).await.map_err(|error| trouble_here(&error))?;
    let ours = ours.filter(|_| !round.site.relies_on_missing_acls).ok_or_else(|| unprotected(source.len()))?;
    copied.retain(|name, _| ours.get(name).is_none_or(|acl| round.rules.acls.admits(&acl_text(acl))));
    let names = |acls: &BTreeMap<String, Acl>| acls.keys().map(|name| (name.clone(), ())).collect_tree();
    let changes = access::changes(&names(&source), &names(&ours), &copied);
    changes.write.iter().for_each(|name| round.journal.remember(ACL, name, &[()]));
    round.journal.flush().await?;
    let mut added: Vec<Acl> = changes.write.iter().filter_map(|name| source.get(name).cloned()).collect();
    // Rules that deny come first, so that nothing is allowed for a moment which the source denies.
    added.sort_by_key(|acl| acl.allows);
    findings.acls = source.len() - create_acls(&round.here, &added, findings).await?;
    for name in &changes.remove {
        let Some(acl) = ours.get(name) else { continue };
        round.here.delete(AclFilter::only(acl.clone())).await.map_err(|error| trouble_here(&error))?;
    }
    changes.remove.iter().chain(&changes.forget).for_each(|name| round.journal.forget(ACL, name));
    Ok(())
}

fn unprotected(count: usize) -> Trouble {
    Trouble::new(
        format!("The source's {count} ACLs are not copied, because this cluster has no authorizer or no super users."),
        format!("Set authorizer.class.name, and name the brokers' own login in super.users, or {SKIP_ACLS}."),
    )
}

/// Returns the number of ACLs that were refused.
async fn create_acls(admin: &Admin, acls: &[Acl], findings: &mut Findings) -> Result<usize, Trouble> {
    let mut refused = 0;
    for some in acls.chunks(ACLS_MAX) {
        let results = admin.create(some.to_vec()).await.map_err(|error| trouble_here(&error))?;
        for error in results.into_iter().filter_map(Result::err) {
            let cause = format!("An ACL of the source is refused here: {error}.");
            findings.obstacles.push(Trouble::new(cause, "Add it to the mirror's acls.exclude.").of_mirror());
            refused += 1;
        }
    }
    Ok(refused)
}

/// Returns the ACLs by their names, or None for a cluster without an authorizer.
async fn acls(admin: &Admin) -> Result<Option<BTreeMap<String, Acl>>, RequestError> {
    match admin.list(AclFilter::all()).await {
        Ok(acls) => Ok(Some(acls.into_iter().map(|acl| (acl_name(&acl), acl)).collect_tree())),
        Err(error) if error.code() == Some(ErrorCode::SECURITY_DISABLED) || is_unsupported(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Sets the source's quotas, and removes the copies of those that it has removed.
pub(super) async fn copy_quotas(round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    if round.rules.quotas.admits_nothing() {
        return Ok(());
    }
    let mut source = match quotas(&round.there).await {
        Err(error) if is_unsupported(&error) => {
            findings.notes.push("Quotas are not copied, because Kafka before 2.6 does not list them.".to_owned());
            return Ok(());
        }
        found => found.map_err(|error| unreadable_quotas(&error))?,
    };
    let ours = quotas(&round.here).await.map_err(|error| trouble_here(&error))?;
    let is_admitted = |limit: &Limit| round.rules.quotas.admits(&entity_text(&limit.entity));
    source.retain(|_, limit| is_admitted(limit));
    let mut copied: BTreeMap<String, Vec<f64>> = round.journal.all(QUOTA);
    copied.retain(|name, _| ours.get(name).is_none_or(is_admitted));
    let values =
        |all: &BTreeMap<String, Limit>| all.iter().map(|(name, limit)| (name.clone(), limit.value)).collect_tree();
    let changes = access::changes(&values(&source), &values(&ours), &copied);
    findings.quotas = source.len() - changes.kept.len();
    for name in &changes.write {
        let Some(limit) = source.get(name) else { continue };
        let both: Vec<f64> = ours.get(name).into_iter().chain([limit]).map(|limit| limit.value).collect();
        round.journal.remember(QUOTA, name, &both);
        round.journal.flush().await?;
        round.here.alter(limit.quota().set(&limit.key, limit.value)).await.map_err(|error| refused_quota(&error))?;
        round.journal.remember(QUOTA, name, &[limit.value]);
    }
    for name in &changes.remove {
        let Some(limit) = ours.get(name) else { continue };
        round.here.alter(limit.quota().unset(&limit.key)).await.map_err(|error| trouble_here(&error))?;
    }
    changes.remove.iter().chain(&changes.forget).for_each(|name| round.journal.forget(QUOTA, name));
    let kept = changes.kept.into_iter().collect_tree();
    findings.note_names("These quotas were set here, and differ from the source's", &kept);
    Ok(())
}

fn unreadable_quotas(error: &RequestError) -> Trouble {
    let remedy =
        "Allow the mirror's login DescribeConfigs on the cluster there, or set quotas.exclude=.* in its settings.";
    Trouble::new(format!("The source's quotas cannot be read: {error}."), remedy)
}

fn refused_quota(error: &RequestError) -> Trouble {
    Trouble::new(format!("A quota of the source is refused here: {error}."), "Add it to the mirror's quotas.exclude.")
}

impl Limit {
    fn quota(&self) -> Quota {
        self.entity.iter().fold(Quota::default(), |quota, (kind, name)| quota.and(kind, name.as_deref()))
    }
}

/// Returns the quotas by names such as `producer_byte_rate of user=alice`.
async fn quotas(admin: &Admin) -> Result<BTreeMap<String, Limit>, RequestError> {
    let mut listed = admin.list(QuotaFilter::all()).await?;
    // Kafka with ZooKeeper lists the quotas of addresses only on their own, and before 2.8 not at all.
    listed.extend(admin.list(QuotaFilter::all().of_any("ip")).await.unwrap_or_default());
    let mut limits = BTreeMap::new();
    for (entity, values) in listed {
        for (key, value) in values {
            limits.insert(format!("{key} of {}", entity_text(&entity)), Limit { entity: entity.clone(), key, value });
        }
    }
    Ok(limits)
}

/// Notes the source's SCRAM users who have no credential here.
pub(super) async fn name_missing_users(round: &Round<'_>, findings: &mut Findings) {
    match (users(&round.there).await, users(&round.here).await) {
        (Ok(source), Ok(ours)) => findings.note_names(
            "SCRAM passwords cannot be copied. Set them here with `ottla configs` for these users",
            &source.difference(&ours).cloned().collect_tree(),
        ),
        (Err(error), _) | (_, Err(error)) => {
            let why = if is_unsupported(&error) {
                "Kafka before 2.7 does not list them".to_owned()
            } else {
                error.to_string()
            };
            findings.notes.push(format!("SCRAM passwords cannot be copied, and it is unknown who has one: {why}."));
        }
    }
}

async fn users(admin: &Admin) -> Result<BTreeSet<String>, RequestError> {
    Ok(admin.list(Users::all()).await?.into_keys().collect_tree())
}
