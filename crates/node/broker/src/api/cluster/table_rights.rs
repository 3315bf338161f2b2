//! The rights for a change to a topic's Iceberg table. The lake reads and writes as the broker, so they follow from the
//! settings before and after a request, whichever settings it names.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_host::CollectTree;
use ottla_messages::create_topics::CreatableTopic;
use ottla_metadata::Image;
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::{ConfigChange, Refusal};
use ottla_metadata::settings::broker::lake::{ENABLE, PREFIX, TABLE, is_true};
use ottla_metadata::settings::describe::Configs;
use ottla_wire::ErrorCode;

/// The own settings of a topic before and after a request.
struct Effect<'a> {
    topic: &'a str,
    before: &'a Configs,
    after: &'a Configs,
}

/// The name of a table.
struct TableName {
    /// None for the default namespace. Only the lake knows it, so it may be any.
    namespace: Option<String>,
    name: String,
}

/// Checks the settings of a new topic.
pub(crate) fn check_new<R>(cx: &RequestContext, call: &Call<'_, R>, topic: &CreatableTopic<'_>) -> Result<(), Refusal> {
    let given = topic.configs.iter().filter_map(|one| Some((one.name.to_string(), one.value.as_deref()?.to_owned())));
    let effect = Effect { topic: &topic.name, before: &Configs::new(), after: &given.collect_tree() };
    effect.check(&cx.cluster.image(), &|operation, resource| cx.access.allows(call.peer, operation, resource))
}

/// Checks a change to the settings of a topic.
pub(super) fn check_change<R>(cx: &RequestContext, call: &Call<'_, R>, change: &ConfigChange) -> Result<(), Refusal> {
    let image = cx.cluster.image();
    let before = image.configs(&change.resource).map(|configs| Configs::clone(configs)).unwrap_or_default();
    // The controller refuses a malformed change, in the order of Kafka's checks.
    let Ok(after) = change.applied_to(&before) else { return Ok(()) };
    let effect = Effect { topic: &change.resource.name, before: &before, after: &after };
    effect.check(&image, &|operation, resource| cx.access.allows(call.peer, operation, resource))
}

impl Effect<'_> {
    fn changes(&self, name: &str) -> bool {
        self.before.get(name) != self.after.get(name)
    }

    fn check(&self, image: &Image, allows: &dyn Fn(Operation, Resource<'_>) -> bool) -> Result<(), Refusal> {
        let topic = self.topic;
        let refuse = |text: String| Err(Refusal::new(ErrorCode::TOPIC_AUTHORIZATION_FAILED, text));
        let mut names = self.after.keys().chain(self.before.keys());
        let Some(name) = names.find(|name| name.starts_with(PREFIX) && self.changes(name)) else { return Ok(()) };
        if !allows(Operation::Read, Resource::Topic(topic)) {
            return refuse(format!(
                "Changing {name} also needs the right Read on the topic {topic}, because its table shows the records."
            ));
        }
        let may_start = self.changes(ENABLE) && self.after.get(ENABLE).is_none_or(|text| is_true(text));
        let may_alter = |topic: &str| allows(Operation::AlterConfigs, Resource::Topic(topic));
        if (may_start || self.changes(TABLE))
            && !self.owns_name(image, &may_alter)
            && !allows(Operation::AlterConfigs, Resource::Cluster)
        {
            return refuse(format!(
                "The table name {} belongs to another topic, which may not exist yet. It needs the right AlterConfigs on \
                 that topic or on the cluster. Set {TABLE} to a name that one of your topics could have.",
                TableName::of(topic, Some(self.after)).name
            ));
        }
        Ok(())
    }

    /// Returns whether the caller may alter a topic that would get the table's name, and all topics that have it.
    fn owns_name(&self, image: &Image, may_alter: &dyn Fn(&str) -> bool) -> bool {
        let table = TableName::of(self.topic, Some(self.after));
        let name = &table.name;
        // A topic with a similar spelling must not keep this one from its own name.
        if name == self.topic && table.namespace.is_none() {
            return true;
        }
        let longer = name.strip_prefix(&usual_name(self.topic)).map(|end| format!("{}{end}", self.topic));
        let mut spellings = longer.into_iter().chain(["_", "-", "."].map(|mark| name.replace('_', mark)));
        let has_name = |other: &&str| {
            *other != self.topic && TableName::of(other, image.topic_configs(other).map(|own| &**own)).may_be(&table)
        };
        (!self.changes(TABLE) || spellings.any(|topic| topic == self.topic || may_alter(&topic)))
            && image.topics().map(|other| &*other.name).filter(has_name).all(may_alter)
    }
}

impl TableName {
    fn of(topic: &str, configs: Option<&Configs>) -> TableName {
        match configs.and_then(|configs| configs.get(TABLE)?.trim().split_once('.')) {
            Some((namespace, name)) => TableName { namespace: Some(namespace.to_owned()), name: name.to_owned() },
            None => TableName { namespace: None, name: usual_name(topic) },
        }
    }

    fn may_be(&self, other: &TableName) -> bool {
        let namespaces = self.namespace.as_ref().zip(other.namespace.as_ref());
        self.name == other.name && namespaces.is_none_or(|(own, theirs)| own == theirs)
    }
}

fn usual_name(topic: &str) -> String {
    topic.to_ascii_lowercase().replace(['.', '-'], "_")
}
