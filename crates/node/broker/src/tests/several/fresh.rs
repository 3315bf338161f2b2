//! A leader asks the page cache for stored records, but not for those that arrive while a fetch waits.

use super::SECOND;
use super::separate::Cluster;
use crate::tests::records::{batch, fetch_request, produce_request};
use ottla_sim::{FaultRates, Sim};

#[test]
fn only_records_from_before_a_fetch_are_looked_up_in_the_page_cache() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, Vec::new()).await;
        cluster.create("t", &[&[1, 2]]).await;
        let large = batch(&[&vec![7; 1_000_000]]);
        for _ in 0..34 {
            cluster.call(1, 9, &produce_request(-1, 0, &large)).await;
        }
        cluster.sim.sleep(SECOND / 10).await;
        let disk = cluster.broker(1).disk();
        disk.set_rates(FaultRates { cold_read: 1_000_000, ..FaultRates::default() });
        cluster.call(1, 9, &produce_request(-1, 0, &batch(&[b"fresh"]))).await;
        assert_eq!(disk.met().get("cold read"), None);
        cluster.call(1, 11, &fetch_request(34, 0)).await;
        assert_eq!(disk.met().get("cold read"), Some(&1));
    });
}
