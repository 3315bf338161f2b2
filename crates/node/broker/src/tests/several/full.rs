//! A broker with a full disk hands over its leaderships, and rejoins when space is free.

use super::replicated::{partitions, produce, producer_id, until_whole, whole_cluster};
use super::{DIR, NAMES, SECOND, ask};
use ottla_host::disk::{Open, write_all_at};
use ottla_sim::{Node, Sim, seeds};
use std::path::Path;

const PLENTY: u64 = 1 << 40;
/// Bytes of other files on the disk, and free bytes: less than 1%, but enough for the metadata log.
const OTHER_BYTES: usize = 64 << 20;
const FREE_BYTES: u64 = 500 << 10;

/// Nearly fills the disk with an unrelated file.
fn fill(node: &Node) {
    let disk = node.host().disk;
    let file = disk.open(Path::new("/other"), Open::Create).expect("a disk that works");
    write_all_at(&*file, &vec![7; OTHER_BYTES], 0).expect("there is room");
    let space = disk.space(Path::new(DIR)).expect("a disk that works");
    node.disk().set_capacity(space.total - space.free + FREE_BYTES);
}

/// Returns the leader of partition 0 according to a broker.
async fn leader(sim: &Sim, client: &Node, asked: usize) -> Option<usize> {
    let any = ask(sim, client, NAMES[asked]).await?;
    partitions(sim, &any).await?.first()?.0.checked_sub(1)
}

#[test]
fn a_leader_with_a_full_disk_hands_over_and_comes_back_when_there_is_room() {
    for seed in seeds(3) {
        Sim::run(seed, async |sim: Sim| {
            let (nodes, client) = whole_cluster(&sim).await;
            let id = producer_id(&sim, &client).await;
            let full = leader(&sim, &client, 0).await.expect("all is well");
            fill(&nodes[full]);
            let (asked, begun) = ((full + 1) % NAMES.len(), sim.now());
            let mut sequence = 0;
            while sequence < 10 {
                assert!(sim.now().since(begun) < 60 * SECOND, "seed {seed}: nobody takes records for a minute");
                if let Some(next) = leader(&sim, &client, asked).await
                    && next != full
                    && let Some(to_leader) = ask(&sim, &client, NAMES[next]).await
                    && let Some(offset) = produce(&sim, &to_leader, 0, id, sequence).await
                {
                    assert_eq!(offset, i64::from(sequence), "seed {seed}");
                    sequence += 1;
                } else {
                    sim.sleep(SECOND / 10).await;
                }
            }
            nodes[full].disk().set_capacity(PLENTY);
            until_whole(&sim, &client).await;
        });
    }
}
