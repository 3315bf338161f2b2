//! Whether the state of an application is found under the names that its topology has now.

use super::{InternalTopic, Shape};
use crate::runtime::StreamsError;
use crate::runtime::progress::progress_topic;
use crate::stores::changelog_of;
use ottla_client::admin::{Groups, Offsets, Topics};
use ottla_client::{Client, RequestError};

/// Refuses a topology with a new store if the application has run before, and has left the state of a store that the topology does not
/// have: most likely it is the same store, which has another name because operators were added before it.
pub(super) async fn check(
    client: &Client,
    application: &str,
    shape: &Shape,
    missing: &[&InternalTopic],
) -> Result<(), StreamsError> {
    let new: Vec<&str> = missing.iter().filter_map(|topic| store_of(application, &topic.name)).collect();
    if new.is_empty() {
        return Ok(());
    }
    let old = orphans(client, application, shape).await?;
    let Some((new, old)) = likeliest(&new, &old) else { return Ok(()) };
    if client.admin().describe(Offsets::of(application)).await?.is_empty() {
        return Ok(());
    }
    let topic = changelog_of(application, old);
    Err(StreamsError::Renamed { store: new.to_owned(), known: old.to_owned(), topic })
}

/// Returns the store of a changelog topic.
fn store_of<'a>(application: &str, topic: &'a str) -> Option<&'a str> {
    topic.strip_prefix(application)?.strip_prefix('-')?.strip_suffix("-changelog")
}

/// Returns the stores that have a changelog topic and are not in the topology.
async fn orphans(client: &Client, application: &str, shape: &Shape) -> Result<Vec<String>, RequestError> {
    let topics = client.admin().list(Topics::all()).await?;
    let is_known =
        |name: &str| name == progress_topic(application) || shape.internal.iter().any(|topic| topic.name == name);
    let left = topics.iter().filter(|topic| !is_known(&topic.name));
    let mut left: Vec<&str> = left.filter_map(|topic| store_of(application, &topic.name)).collect();
    if !left.is_empty() {
        // The topics of an application "app-2" begin like those of "app".
        let groups = client.admin().list(Groups::all()).await?;
        let others: Vec<String> = groups
            .iter()
            .filter_map(|group| Some(format!("{}-", group.name.strip_prefix(application)?.strip_prefix('-')?)))
            .collect();
        left.retain(|store| !others.iter().any(|other| store.starts_with(other)));
    }
    Ok(left.into_iter().map(str::to_owned).collect())
}

/// Returns a new store, and the one that it most likely was. Generated names differ in their number.
fn likeliest<'a>(new: &[&'a str], old: &'a [String]) -> Option<(&'a str, &'a str)> {
    let kind = |name: &'a str| name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let alike = new.iter().find_map(|new| Some((*new, old.iter().find(|old| kind(old) == kind(new))?.as_str())));
    alike.or_else(|| Some((*new.first()?, old.first()?.as_str())))
}

#[cfg(test)]
mod tests {
    use super::{likeliest, store_of};

    #[test]
    fn a_generated_name_is_compared_without_its_number() {
        let old = ["totals".to_owned(), "KSTREAM-REDUCE-STATE-STORE-0000000003".to_owned()];
        let new = ["counts", "KSTREAM-REDUCE-STATE-STORE-0000000004"];
        assert_eq!(likeliest(&new, &old), Some((new[1], old[1].as_str())));
        assert_eq!(likeliest(&new[..1], &old), Some(("counts", "totals")));
        assert_eq!(likeliest(&new, &[]), None);
        assert_eq!(store_of("app", "app-counts-changelog"), Some("counts"));
        assert_eq!(store_of("app", "apple-counts-changelog"), None);
    }
}
