//! Events in the Open Cybersecurity Schema Framework, as the classes API Activity and Authentication.

use super::event::{Activity, Event, Outcome, Tally, known};
use serde_json::{Map, Value, json};

const VERSION: &str = "1.3.0";
const AUTHENTICATION: u32 = 3002;
const API_ACTIVITY: u32 = 6003;
/// The id of a value that OCSF has no name for.
const OTHER: u32 = 99;

/// The origin of a record.
pub(super) struct Stamp<'a> {
    /// The node or the machine.
    pub(super) server: &'a str,
    /// A write that is retried may store a record twice, with the same id.
    pub(super) id: String,
}

/// Returns the JSON of an event.
pub(super) fn encode(event: &Event, tally: Tally, stamp: &Stamp<'_>) -> String {
    let (class, activity) = class_and_activity(event.activity);
    let figures: Map<_, _> = event.figures.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect();
    let product = json!({ "name": "Ottla", "vendor_name": "Ottla", "version": env!("CARGO_PKG_VERSION") });
    let mut record = json!({
        "time": tally.last.0, "start_time": tally.first.0, "end_time": tally.last.0, "count": tally.count,
        "category_uid": class / 1000, "class_uid": class, "activity_id": activity, "type_uid": class * 100 + activity,
        "severity_id": if matches!(event.outcome, Outcome::Denied(_)) { 2 } else { 1 },
        "status_id": status(&event.outcome), "status_code": event.outcome.name(), "status_detail": event.outcome.reason(),
        "message": known(&event.detail),
        "actor": { "user": user(event), "app_name": known(&event.actor.client) },
        "src_endpoint": event.actor.from.map_or(json!({ "name": stamp.server }), |ip| json!({ "ip": ip.to_string() })),
        "dst_endpoint": { "name": stamp.server, "svc_name": event.service },
        "metadata": { "version": VERSION, "product": product, "uid": stamp.id, "event_code": event.action },
        "unmapped": (!figures.is_empty()).then_some(figures),
    });
    if class == AUTHENTICATION {
        record["user"] = user(event);
    } else {
        record["api"] = json!({ "operation": event.action, "service": { "name": event.service } });
        record["resources"] = event.objects.iter().map(|one| json!({ "type": one.kind, "name": one.name })).collect();
    }
    remove_nulls(&mut record);
    record.to_string()
}

fn class_and_activity(activity: Activity) -> (u32, u32) {
    match activity {
        Activity::Create => (API_ACTIVITY, 1),
        Activity::Read => (API_ACTIVITY, 2),
        Activity::Update => (API_ACTIVITY, 3),
        Activity::Delete => (API_ACTIVITY, 4),
        Activity::Other => (API_ACTIVITY, OTHER),
        Activity::Login => (AUTHENTICATION, 1),
        Activity::Logout => (AUTHENTICATION, 2),
    }
}

fn status(outcome: &Outcome) -> u32 {
    match outcome {
        Outcome::Unknown(_) => 0,
        Outcome::Done => 1,
        Outcome::Denied(_) | Outcome::Failed(_) => 2,
        Outcome::Partly(_) => OTHER,
    }
}

/// OCSF demands a name, so an unknown user has an empty one.
fn user(event: &Event) -> Value {
    let principal = &event.actor.principal;
    let name = known(&event.actor.user).or(principal.strip_prefix("User:")).unwrap_or(principal);
    json!({ "name": name, "uid": known(principal) })
}

fn remove_nulls(value: &mut Value) {
    if let Value::Object(members) = value {
        members.retain(|_, member| !member.is_null());
        members.values_mut().for_each(remove_nulls);
    }
}
