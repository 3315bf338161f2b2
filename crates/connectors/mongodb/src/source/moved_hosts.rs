//! Finds the offset of a source whose hosts have changed. As in the original, the name of an offset has the hosts.

use super::Partition;
use super::plan::time_of;
use super::position::{Cursor, Position};
use ottla_connector::{Done, Fault};

/// Returns the name of the newest offset that the source had for the same collections at some of its present hosts.
///
/// Entirely other hosts may be another deployment, in which a resume token means nothing, so the operator has to decide.
pub(super) fn former_name(name: &str, stored: Vec<(Partition, Cursor)>) -> Done<Option<Partition>> {
    let Some((hosts, watched)) = split(name) else { return Ok(None) };
    let same_watch = stored.into_iter().filter(|(former, _)| split(&former.ns).is_some_and(|it| it.1 == watched));
    let newest = same_watch.max_by_key(|(_, cursor)| time_of(&Position::read(cursor, false).ok()?.token?));
    let Some((Partition { ns: former }, _)) = newest else { return Ok(None) };
    if split(&former).is_some_and(|(others, _)| others.iter().any(|host| hosts.contains(host))) {
        tracing::info!(former, "the hosts in connection.uri have changed, and the source goes on at its offset");
        return Ok(Some(Partition { ns: former }));
    }
    Err(Fault::Stuck(format!(
        "the source's offset belongs to other hosts. If connection.uri names the same deployment, set \
         offset.partition.name={former} to go on there. To begin by startup.mode instead, set offset.partition.name={name}"
    )))
}

/// Returns the hosts and the watched namespace in the name of an offset.
fn split(name: &str) -> Option<(Vec<String>, &str)> {
    let (hosts, watched) = name.split_once("://")?.1.split_once('/')?;
    Some((hosts.split(',').map(|host| host.trim_end_matches(":27017").to_lowercase()).collect(), watched))
}

#[cfg(test)]
mod tests {
    use super::{Partition, former_name};
    use serde_json::{from_value, json};

    fn found(name: &str) -> Result<Option<String>, String> {
        let offset = |ns: &str, time: u8| {
            let cursor = json!({"_id": format!(r#"{{"_data": "820000000{time}00000001"}}"#)});
            (Partition { ns: ns.to_owned() }, from_value(cursor).unwrap())
        };
        let stored = vec![offset("mongodb://a,b/d.c", 2), offset("mongodb://a/d.c", 1), offset("mongodb://b/d.x", 3)];
        former_name(name, stored).map(|former| former.map(|it| it.ns)).map_err(|fault| fault.to_string())
    }

    #[test]
    fn newest_offset_follows_hosts_that_overlap_and_other_hosts_need_a_decision() {
        assert_eq!(found("mongodb://b:27017,c/d.c"), Ok(Some("mongodb://a,b/d.c".to_owned())));
        assert!(found("mongodb+srv://c/d.c").unwrap_err().contains("offset.partition.name=mongodb://a,b/d.c"));
        assert_eq!(found("mongodb://a/d.other"), Ok(None));
    }
}
