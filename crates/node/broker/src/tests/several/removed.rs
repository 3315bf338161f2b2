//! A replica keeps the records that an unclean election takes from it.

use super::replicated::{log_of, produce, producer_id};
use super::separate::Cluster;
use super::{SECOND, heard};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};

/// Lets broker 1 alone acknowledge three records, and kills it after `seconds`. Broker 2 is elected without them.
/// Asserts that the line with `warning` names a file with these records.
fn lose_records(seconds: u32, warning: &str) {
    heard::listen();
    Sim::run(1, async |sim: Sim| {
        let settings = vec![("replica.high.watermark.checkpoint.interval.ms", "30000")];
        let cluster = Cluster::start(sim.clone(), settings).await;
        cluster.create("t", &[&[1, 2]]).await;
        cluster.set(&ConfigResource::topic("t"), "unclean.leader.election.enable", "true").await;
        let id = producer_id(&sim, &cluster.client).await;
        cluster.broker(2).crash(Crash::Process);
        sim.sleep(10 * SECOND).await;
        for sequence in 0..3 {
            produce(&sim, &cluster.connect(1).await, 0, id, sequence).await.expect("it is acknowledged");
        }
        sim.sleep(seconds * SECOND).await;
        let acknowledged = log_of(cluster.broker(1), 0);
        cluster.broker(1).crash(Crash::Process);
        for id in [2, 1] {
            cluster.broker(id).restart();
            cluster.start_broker(id);
            sim.sleep(20 * SECOND).await;
        }
        let lines = heard::lines(warning);
        let path = lines[0].split("ottla dump-log --print-data-log --files '").nth(1).expect("it has the command");
        let path = path.split('\'').next().expect("the path is quoted");
        let kept = cluster.broker(1).host().disk.read(path.as_ref(), 1 << 20).expect("a disk that works");
        assert_eq!((cluster.batches(1, 0), kept), (0, Some(acknowledged)));
    });
}

#[test]
fn committed_records_are_kept_in_the_file_that_the_log_line_names() {
    lose_records(30, "committed records are removed");
}

#[test]
fn records_are_kept_also_if_the_checkpoint_does_not_know_that_they_were_committed() {
    lose_records(0, "records that may have been acknowledged are removed");
}
