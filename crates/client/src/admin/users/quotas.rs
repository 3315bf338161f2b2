//! Quotas of users, clients and addresses.

use crate::admin::{Admin, Alter, List, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_host::CollectTree;
use ottla_messages::alter_client_quotas::{AlterClientQuotasRequest, OpData, RequestEntityData, RequestEntryData};
use ottla_messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest, EntryData};
use std::collections::BTreeMap;

/// DescribeClientQuotas' ways to match a name.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

/// Who a quota is for: the name by its type (`user`, `client-id`, `ip`), None for all who have no quota of their own.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// The quotas of one entity, with changes to them.
#[derive(Clone, Default, Debug)]
pub struct Quota {
    entity: QuotaEntity,
    changes: Vec<(String, Option<f64>)>,
}

/// Quotas whose entities have something in common. Without a restriction, all of them.
#[derive(Clone, Default, Debug)]
pub struct QuotaFilter {
    components: Vec<(String, i8, Option<String>)>,
    is_strict: bool,
}

impl Quota {
    /// The quotas of a user, or with None those of all users without any.
    #[must_use]
    pub fn user(name: Option<&str>) -> Quota {
        Quota::default().and("user", name)
    }

    /// The quotas of a `client.id`, or with None those of all clients without any.
    #[must_use]
    pub fn client(id: Option<&str>) -> Quota {
        Quota::default().and("client-id", id)
    }

    /// The quotas of an address, or with None those of all addresses without any.
    #[must_use]
    pub fn ip(address: Option<&str>) -> Quota {
        Quota::default().and("ip", address)
    }

    /// Restricts the quotas to what is also of this entity, such as a client of a user.
    #[must_use]
    pub fn and(mut self, kind: &str, name: Option<&str>) -> Quota {
        self.entity.insert(kind.to_owned(), name.map(str::to_owned));
        self
    }

    /// Sets a quota by Kafka's name, such as `producer_byte_rate`.
    #[must_use]
    pub fn set(mut self, name: &str, value: f64) -> Quota {
        self.changes.push((name.to_owned(), Some(value)));
        self
    }

    /// Takes a quota back.
    #[must_use]
    pub fn unset(mut self, name: &str) -> Quota {
        self.changes.push((name.to_owned(), None));
        self
    }

    fn subject(&self) -> String {
        let name = |name: &Option<String>| name.clone().unwrap_or_else(|| "<default>".to_owned());
        let parts = self.entity.iter().map(|(kind, of)| format!("{kind} {}", name(of)));
        format!("quotas of {}", parts.collect::<Vec<_>>().join(", "))
    }
}

impl QuotaFilter {
    /// All quotas.
    #[must_use]
    pub fn all() -> QuotaFilter {
        QuotaFilter::default()
    }

    /// Only quotas of an entity with this name, or with None of the default.
    #[must_use]
    pub fn of(mut self, kind: &str, name: Option<&str>) -> QuotaFilter {
        let how = if name.is_some() { EXACT } else { DEFAULT };
        self.components.push((kind.to_owned(), how, name.map(str::to_owned)));
        self
    }

    /// Only quotas of an entity that has any name of this type.
    #[must_use]
    pub fn of_any(mut self, kind: &str) -> QuotaFilter {
        self.components.push((kind.to_owned(), ANY, None));
        self
    }

    /// Leaves out entities that have parts of other types.
    #[must_use]
    pub fn strict(self) -> QuotaFilter {
        QuotaFilter { is_strict: true, ..self }
    }
}

impl List for QuotaFilter {
    /// Values by Kafka's names.
    type Found = Vec<(QuotaEntity, BTreeMap<String, f64>)>;

    async fn list(self, admin: &Admin) -> Result<Self::Found, RequestError> {
        let components = self.components.iter().map(|(kind, match_type, name)| ComponentData {
            entity_type: kind.as_str().into(),
            match_type: *match_type,
            match_: name.as_deref().map(Into::into),
        });
        let request = DescribeClientQuotasRequest { components: components.collect(), strict: self.is_strict };
        let reply = admin.ask(&Route::Any, &request).await?;
        let response = read(&reply)?;
        item("the list of quotas", response.error_code, response.error_message.as_deref())?;
        Ok(response.entries.iter().flatten().map(quotas).collect())
    }
}

fn quotas(entry: &EntryData<'_>) -> (QuotaEntity, BTreeMap<String, f64>) {
    let entity = entry.entity.iter().map(|part| {
        let name = part.entity_name.as_deref().map(str::to_owned);
        (part.entity_type.to_string(), name)
    });
    (entity.collect_tree(), entry.values.iter().map(|value| (value.key.to_string(), value.value)).collect_tree())
}

impl Alter for Quota {
    type Altered = ();

    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        let entity = self.entity.iter().map(|(kind, name)| RequestEntityData {
            entity_type: kind.as_str().into(),
            entity_name: name.as_deref().map(Into::into),
        });
        let ops = self.changes.iter().map(|(name, value)| OpData {
            key: name.as_str().into(),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        });
        let entries = vec![RequestEntryData { entity: entity.collect(), ops: ops.collect() }];
        let request = AlterClientQuotasRequest { entries, validate_only: false };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        let result = response.entries.first().ok_or_else(|| missing(self.subject()))?;
        item(self.subject(), result.error_code, result.error_message.as_deref())
    }
}
