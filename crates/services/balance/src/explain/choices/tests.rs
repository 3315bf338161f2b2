use super::{Choices, Holding};
use ottla_client::RequestError;
use ottla_client::admin::{EpochSpan, ReplicaLogDescription};
use ottla_wire::ids::{BrokerId, LeaderEpoch};

/// Reads `0:90 2:100`: each epoch with its end, the oldest first. `?:100` hides the epochs.
fn holding(text: &str) -> Holding {
    match text {
        "absent" => return Holding::Absent,
        "refused" => return Holding::Unknown("it is refused".to_owned()),
        _ => {}
    }
    let mut spans = Vec::new();
    let mut start = 0;
    for (epoch, end) in text.split_whitespace().map(|word| word.split_once(':').unwrap()) {
        let end = end.parse().unwrap();
        spans.insert(0, EpochSpan { epoch: LeaderEpoch(epoch.parse().unwrap_or(0)), start, end });
        start = end;
    }
    let epochs = if text.contains('?') { Err(RequestError::Closed) } else { Ok(spans) };
    Holding::Known(ReplicaLogDescription { start: 0, end: start, epochs })
}

/// Returns the lines for brokers from 1 on, and then the advice.
fn shown(replicas: &[&str]) -> Vec<String> {
    let holdings: Vec<_> = (1..).map(BrokerId).zip(replicas.iter().map(|text| holding(text))).collect();
    let choices = Choices(&holdings);
    choices.lines().into_iter().chain(choices.advice("ELECT")).collect()
}

#[test]
fn empty_replica_is_never_the_choice() {
    assert_eq!(
        shown(&["", "0:100", "0:90"]),
        [
            "Broker 1 holds no record: log end 0. As the leader it loses 100 records that broker 2 holds.",
            "Broker 2 holds offsets from 0 on: log end 100, leader epoch 0. As the leader it loses no record that another replica holds.",
            "Broker 3 holds offsets from 0 on: log end 90, leader epoch 0. As the leader it loses 10 records that broker 2 holds.",
            "ELECT elects broker 2, which loses no record that another replica holds. Records that no running replica holds are \
             then lost for good. A controller of Apache Kafka elects broker 1 instead: there, first stop each replica that holds \
             less than broker 2.",
        ]
    );
}

#[test]
fn newer_epoch_wins_and_loss_counts_from_where_the_logs_diverge() {
    let lines = shown(&["0:90 2:100", "0:120"]);
    assert!(lines[0].ends_with("leader epoch 2. As the leader it loses 30 records that broker 2 holds."), "{lines:?}");
    assert!(lines[1].ends_with("loses 10 records that broker 1 holds."), "{lines:?}");
    assert!(lines[2].starts_with("ELECT elects broker 1,") && !lines[2].contains("Apache"), "{lines:?}");
    assert!(shown(&["1:5", "0:7"])[0].ends_with("loses 7 records that broker 2 holds."));
}

#[test]
fn replica_that_does_not_run_makes_every_loss_a_lower_bound() {
    let lines = shown(&["absent", "0:100", "0:90"]);
    assert_eq!(lines[0], "What broker 1 holds is unknown, because it does not run.");
    assert!(lines[1].ends_with("loses an unknown number of records."), "{lines:?}");
    assert!(lines[2].ends_with("loses at least 10 records that broker 2 holds."), "{lines:?}");
    assert_eq!(shown(&["absent"]).len(), 1, "nobody can be elected");
}

#[test]
fn no_winner_is_named_without_the_facts() {
    assert!(shown(&["0:100", "refused"])[2].starts_with("Hold no unclean election yet: broker 2"));
    let lines = shown(&["?:100", "?:90"]);
    assert!(lines[0].contains("leader epoch unknown") && lines[0].ends_with("an unknown number of records."));
    assert!(lines[1].contains("at least 10 records") && lines[2].starts_with("Without the leader epochs"), "{lines:?}");
}
