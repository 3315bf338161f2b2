//! Why an action cannot work now. Its button is then left out, and its page has the reason in place of the form.

use crate::cluster::facts::{Facts, GroupFacts, GroupKind, TopicFacts};
use crate::parts::number::counted;
use maud::{Html, html};
use ottla_client::admin::Setting;
use ottla_metadata::internal::{is_internal_topic, may_tier};
use ottla_metadata::mirror::{MirrorTopic, State};
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::topic::{DELETE_PROTECTION, is_protected};

const KEEPS_RECORDS: &str = "Brokers delete records only from a topic whose cleanup.policy includes delete.";

/// Renders `form` unless there is an obstacle.
pub(crate) fn unless(obstacle: Option<&str>, form: Html) -> Html {
    obstacle.map_or(form, |obstacle| html! { p.warn { (obstacle) } })
}

/// Returns the obstacle to any change of the metadata.
pub(crate) fn of_metadata(facts: &Facts) -> Option<String> {
    let text = "This is not possible now, because no active controller responds. Start the controllers that are down.";
    facts.quorum_fault.as_ref().map(|_| text.to_owned())
}

/// Returns the obstacle to the action at `path` below a topic.
pub(crate) fn of_topic(facts: &Facts, topic: &TopicFacts, path: &str) -> Option<String> {
    let offline = topic.partitions.iter().filter(|it| !it.leader.is_some_and(|id| facts.responds(id))).count();
    let leaderless = || {
        let partitions = counted(offline, "partition");
        format!(
            "This is not possible now, because no leader responds in {partitions}. Start the brokers that are down."
        )
    };
    match path {
        "/write" if is_internal_topic(&topic.name) => Some("Only brokers write to this topic.".to_owned()),
        "/empty" | "/grow" if &*topic.name == ottla_web::audit::TOPIC => {
            Some("No client may change the audit topic.".to_owned())
        }
        "/write" => (offline == topic.partitions.len()).then(leaderless),
        "/empty" if topic.settings.is_some_and(|settings| !settings.deletes) => Some(KEEPS_RECORDS.to_owned()),
        "/empty" => (offline > 0).then(leaderless),
        "/replication" => of_metadata(facts).or_else(|| (offline > 0).then(leaderless)),
        _ => of_metadata(facts),
    }
}

/// Returns why brokers have refused to delete the records of a topic with these settings.
pub(crate) fn of_emptying(topic: &str, settings: &[Setting]) -> String {
    let values: Configs =
        settings.iter().filter_map(|setting| Some((setting.name.clone(), setting.value.clone()?))).collect();
    if !may_tier(topic) {
        "The brokers keep their own state in this topic.".to_owned()
    } else if is_protected(&values) {
        format!("The topic has {DELETE_PROTECTION}=true. Remove that setting first.")
    } else if let Some(own) = MirrorTopic::of(&values).filter(|own| own.state != State::Stopped) {
        format!("The topic is a copy of mirror {}, and follows its source.", own.mirror)
    } else if values.get("cleanup.policy").is_some_and(|policy| !policy.contains("delete")) {
        format!("The topic is compacted. {KEEPS_RECORDS} Add that for a moment, or write a tombstone for each key.")
    } else {
        format!(
            "Brokers refuse this for a compacted topic, for the copy of a mirror, and with {DELETE_PROTECTION}=true."
        )
    }
}

/// Returns whether the button for the action at `path` below a group leads to something that can work.
pub(crate) fn is_open_to(group: &GroupFacts, path: &str) -> bool {
    let may_be_empty = group.members.is_none_or(|members| members == 0);
    let is_consumers = matches!(group.kind, GroupKind::Classic | GroupKind::Consumer);
    match path {
        "/members" => group.members != Some(0),
        "/delete" => may_be_empty,
        "/delete-offsets" => group.positions.iter().any(|position| may_be_empty || is_consumers && position.is_left),
        // The preview of a move is of use while the group still runs. Connect's workers and others have no offsets.
        _ => group.kind != GroupKind::Classic || group.kind_name() == "classic",
    }
}

#[cfg(test)]
mod tests {
    use super::{is_open_to, of_topic};
    use crate::cluster::sample::facts;

    #[test]
    fn topic_offers_only_what_its_leaders_and_the_controller_can_do() {
        let offered = |text: &str| {
            let facts = facts(&format!("broker 1\nbroker 2 silent\n{text}"));
            let paths = ["/write", "/grow", "/replication", "/empty", "/delete"].into_iter();
            paths.filter(|path| of_topic(&facts, &facts.topics[0], path).is_none()).collect::<String>()
        };
        assert_eq!(offered("topic t\npartition"), "/write/grow/replication/empty/delete");
        assert_eq!(offered("topic t compacted\npartition"), "/write/grow/replication/delete");
        assert_eq!(offered("topic t\npartition\npartition replicas=2"), "/write/grow/delete");
        assert_eq!(offered("topic t\npartition leaderless"), "/grow/delete");
        assert_eq!(offered("controllers silent\ntopic t\npartition"), "/write/empty");
    }

    #[test]
    fn group_offers_only_what_its_members_allow() {
        let offered = |text: &str| {
            let facts = facts(&format!("topic t\npartition\n{text}"));
            let paths = ["/offsets", "/delete-offsets", "/members", "/delete"].into_iter();
            paths.filter(|path| is_open_to(&facts.groups[0], path)).collect::<String>()
        };
        assert_eq!(offered("group g\nat t 0 next=0"), "/offsets/delete-offsets/delete");
        assert_eq!(offered("group g members=1\nat t 0 next=0"), "/offsets/members");
        assert_eq!(offered("group g members=1\nat t 0 next=0 left"), "/offsets/delete-offsets/members");
        assert_eq!(offered("group g members=1 protocol=connect"), "/members");
    }
}
