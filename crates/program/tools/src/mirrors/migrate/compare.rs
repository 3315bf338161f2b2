//! `--compare`: takes the inventories of both clusters, and prints each difference.

use super::job::{Job, of_source};
use crate::connection::Properties;
use crate::failure::Failure;
use crate::mirrors::target::refused;
use crate::mirrors::words;
use ottla_client::Wait;
use ottla_mirror::compare::{Difference, compare};
use ottla_mirror::inventory::{self, Scope};
use ottla_mirror::kind::Weight;
use ottla_mirror::registry::Registry;
use ottla_mirror::settings::{ENDS, RegistryAccess, Rules, TOPICS_INCLUDE};
use ottla_mirror::status::listed;

/// Compares with the settings of `file`, or else with those of the mirror. It fails unless all differences are notes.
pub(super) fn run(job: &Job, file: Option<Properties>) -> Result<(), Failure> {
    let mut settings = if job.has_mirror { job.target.mirror(&job.name)?.settings } else { Properties::new() };
    if let Some(file) = file {
        settings.retain(|key, _| key.starts_with(ENDS));
        settings.extend(file);
    }
    settings.insert(TOPICS_INCLUDE.to_owned(), job.selected.texts().join(","));
    let rules = Rules::read(&settings).map_err(Failure::of)?;
    let mut differences = differences(job, &settings, &rules)?;
    differences.sort_by_key(|difference| difference.weight(&rules));
    for alike in differences.chunk_by(|one, other| one.kind == other.kind) {
        let row = alike[0].kind.row();
        job.say(format!("{:?} {}: {}. {}", alike[0].weight(&rules), row.name, row.heading, row.remedy).trim_end());
        alike.iter().for_each(|difference| job.say(format_args!("- {difference}")));
    }
    match differences.iter().filter(|difference| difference.weight(&rules) != Weight::Note).count() {
        0 if differences.is_empty() => job.say("No difference in settings, offsets and rights."),
        0 => job.say("No difference beside these notes."),
        count => {
            return Err(Failure::new(format!(
                "the clusters have {} beside any notes.",
                words::count(count, "difference")
            )));
        }
    }
    Ok(())
}

fn differences(job: &Job, settings: &Properties, rules: &Rules) -> Result<Vec<Difference>, Failure> {
    let client = |access: &RegistryAccess| {
        Registry::new(job.target.client.host(), settings, access).map_err(|trouble| Failure::new(trouble.to_string()))
    };
    let source_registry = rules.registries.as_ref().map(|both| client(&both.source)).transpose()?;
    let own_registry = rules.registries.as_ref().map(|both| client(&both.target)).transpose()?;
    let scope = Scope { rules, topics: &|name| rules.copies_topic(name), position_topics: &[] };
    let source =
        inventory::take(&job.source, source_registry.as_ref(), scope).wait().map_err(|error| of_source(&error))?;
    let here = inventory::take(&job.target.admin, own_registry.as_ref(), scope).wait().map_err(refused)?;
    let is_unrelated = |name: &&String| {
        [&source, &here].iter().all(|side| side.topics.get(*name).is_some_and(|it| it.mirror().is_none()))
    };
    let unrelated: Vec<&String> = source.topics.keys().filter(is_unrelated).collect();
    if !unrelated.is_empty() {
        job.say(format_args!("Records are not compared, and no mirror has copied those of {}.", listed(unrelated)));
    }
    Ok(compare(&source, &here, rules))
}
