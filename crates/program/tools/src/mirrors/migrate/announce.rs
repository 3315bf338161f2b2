//! Tells what a switch changes on the source and how to undo that, and asks.

use super::fence::Values;
use super::job::Job;
use crate::failure::{Failure, While};
use crate::mirrors::words;
use ottla_mirror::overview::MirrorView;
use ottla_mirror::plan::switch::{FENCE_BYTES, FENCE_SETTING, expected_wait};
use ottla_mirror::status::listed;
use std::collections::BTreeMap;
use std::io::{IsTerminal, Write, stderr, stdin};
use std::time::Duration;

/// Tells how long applications will wait, from the times of the last round and of one sample.
pub(super) fn wait(job: &Job, sample_time: Duration) {
    let Some(comparison) = job.compared.as_ref().map(|round| round.end - round.start) else { return };
    job.say(format_args!(
        "Comparing the clusters took {:.1} s. So applications will wait about {:.0} s after the last of them has left the source.",
        comparison.as_secs_f64(),
        expected_wait(comparison, sample_time).as_secs_f64().ceil()
    ));
}

pub(super) fn switch(job: &Job, view: &MirrorView, former: Option<&Values>) {
    let topics = words::topics(&view.topics);
    job.say("");
    let Some(former) = former else {
        job.say(format_args!("This makes {topics} writable here, and changes nothing on the source."));
        job.say("A record that the source takes afterwards is not copied.");
        return job.say("Until step 5, the same command with --abort in place of --switch undoes it.\n");
    };
    job.say(format_args!("This makes {topics} writable here."));
    job.say(format_args!(
        "On {}, it sets {FENCE_SETTING}={FENCE_BYTES} for them, so that producers are refused.",
        job.from
    ));
    job.say("Until step 5, the same command with --abort in place of --switch undoes it.");
    job.say("Later, this opens a topic of the source again, without the records that were written here:");
    let command = format!("  kafka-configs.sh --bootstrap-server {} --alter --topic", job.from);
    let mut by_value: BTreeMap<Option<&String>, Vec<&String>> = BTreeMap::new();
    for (topic, value) in former {
        by_value.entry(value.as_ref()).or_default().push(topic);
    }
    for (value, topics) in by_value {
        let change =
            value.map_or(format!("--delete-config {FENCE_SETTING}"), |it| format!("--add-config {FENCE_SETTING}={it}"));
        match topics.as_slice() {
            [topic] => job.say(format_args!("{command} {topic} {change}")),
            topics => job.say(format_args!("{command} TOPIC {change}    # for {}", listed(topics))),
        }
    }
    job.say("");
}

/// Names the clients that cannot wait for long.
pub(super) fn limits(job: &Job) {
    job.say("  Clients give up in the end: Sarama after 30 s, aiokafka, franz-go and kafka-go after 40 s, Java after 2 min.");
    job.say("  If the old instances need longer to stop, start the new ones after step 5.");
    job.say("  Records with acks=0 wait here for 5 min. They are lost after that, with --abort, or if their producer exits.");
}

/// Asks on a terminal, and fails unless the answer is yes.
pub(super) fn confirm() -> Result<(), Failure> {
    if !stdin().is_terminal() {
        return Ok(());
    }
    drop(write!(stderr(), "Switch now? [y/N] "));
    let mut answer = String::new();
    stdin().read_line(&mut answer).during(|| "read the answer".to_owned())?;
    if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) {
        Ok(())
    } else {
        Err(Failure::new("not confirmed."))
    }
}
