//! Readers of a topic on three nodes, whose first node leads, while some of them cannot be reached.

use super::backups::vault::Vault;
use super::site::{SECOND, Site};
use ottla_client::admin::{Topic, TrueEnd, TrueEnds};
use ottla_client::{Client, Consumer, Event, Position, Start, TopicPartition};
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::ids::BrokerId;

fn play(scene: impl AsyncFnOnce(&Site)) {
    Sim::run(1, async |sim| {
        let site = Site::start(&sim, "east", 3, "").await;
        let topic = Topic::named("t").placed([1, 2, 3].map(BrokerId)).set("cleanup.policy", "compact");
        site.until("the topic exists", async || site.admin.admin().create(topic.clone()).await.ok()).await;
        site.write("t", "a").await;
        Box::pin(scene(&site)).await;
    });
}

fn place() -> TopicPartition {
    TopicPartition::new("t", 0)
}

fn separate(site: &Site, one: &Node, others: &[Node]) {
    for other in others {
        site.sim.network().block(one, other);
        site.sim.network().block(other, one);
    }
}

/// Cuts the first node off from the others, and writes `b` to its successor. Returns the position behind that record.
async fn replace_leader(site: &Site) -> Position {
    separate(site, &site.nodes[0], &site.nodes[1..]);
    separate(site, &site.sim.node("writer"), &site.nodes[..1]);
    site.sim.sleep(30 * SECOND).await;
    let mut majority = site.clone();
    majority.admin = site.client("writer").await;
    majority.write("t", "b").await;
    Position { offset: 2, leader_epoch: Some(true_end(&majority.admin).await.leader_epoch.0) }
}

async fn true_end(client: &Client) -> TrueEnd {
    client.admin().describe(TrueEnds::of([place()])).await.unwrap().remove(&place()).unwrap().unwrap()
}

async fn reader_at(client: &Client, position: Position) -> Consumer {
    let mut reader = client.reader().start_at(Start::Earliest).start().await.unwrap();
    reader.assign(&[place()].into(), Start::Earliest);
    reader.seek_to(&place(), position);
    reader
}

async fn next_offset(reader: &mut Consumer) -> Option<i64> {
    while let Some(event) = reader.next_event_within(60 * SECOND).await.unwrap() {
        if let Event::Records(held) = event {
            return held.records().next().map(|record| record.offset);
        }
    }
    None
}

#[test]
fn reader_that_asks_a_replaced_leader_gets_the_end_of_its_successor() {
    play(async |site| {
        replace_leader(site).await;
        let end = true_end(&site.client("reader").await).await;
        assert_eq!((end.offset, end.doubt), (2, None));
        assert_eq!(site.client("reader").await.table("t").await.unwrap().len(), 2);
    });
}

#[test]
fn replaced_leader_resets_no_reader_that_reaches_its_successor() {
    play(async |site| {
        let behind = replace_leader(site).await;
        for position in [behind, Position::at(2)] {
            let mut reader = reader_at(&site.client("reader").await, position).await;
            assert_eq!((next_offset(&mut reader).await, reader.take_losses()), (None, Vec::new()));
        }
    });
}

#[test]
fn reader_that_reaches_only_a_replaced_leader_is_served_and_told_of_the_doubt() {
    play(async |site| {
        let behind = replace_leader(site).await;
        separate(site, &site.sim.node("reader"), &site.nodes[1..]);
        let client = site.client("reader").await;
        assert_eq!(client.table("t").await.unwrap().len(), 1);
        let doubt = true_end(&client).await.doubt.unwrap().to_string();
        assert_eq!(doubt, "broker 2 and broker 3 did not confirm that broker 1 still leads");
        assert_eq!(next_offset(&mut reader_at(&client, behind).await).await, None, "its epoch proves a successor");
    });
}

#[test]
fn last_broker_serves_tables_and_resets_without_delay() {
    play(async |site| {
        site.nodes[1].crash(Crash::Process);
        separate(site, &site.nodes[2], &[site.nodes[0].clone(), site.sim.node("reader")]);
        let begun = site.sim.now();
        let client = site.client("reader").await;
        let table = client.table("t").await.unwrap();
        for _ in 0..20 {
            table.catch_up().await.unwrap();
        }
        assert_eq!(next_offset(&mut reader_at(&client, Position::at(9)).await).await, Some(0));
        let time = site.sim.now().since(begun);
        assert!(time < 2 * SECOND, "{time:?}");
    });
}

#[test]
fn point_names_a_leader_that_a_replica_has_not_confirmed() {
    play(async |site| {
        let vault = Vault::new(&site.sim);
        assert_eq!(vault.point(site).await.lacks, [""; 0]);
        // The writer needs the coordinator of its guard.
        let silent = if site.leader("__consumer_offsets").await == 2 { 1 } else { 2 };
        separate(site, &site.sim.node("operator"), &site.nodes[silent..=silent]);
        let lacks = vault.point(site).await.lacks.join(" ");
        let doubt = format!("t-0 may be missing: broker {} did not confirm that broker 1 still leads", silent + 1);
        assert!(lacks.contains(&doubt), "{lacks}");
    });
}
