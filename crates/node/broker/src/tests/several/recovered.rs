//! The controllers lose their metadata, or the newest part of it.

use super::elected::{RECORDS, kill, leader, start, write, written};
use super::replicated::{log_of, whole_cluster};
use super::separate::start_controller;
use super::{DIR, SECOND, config, format_disk};
use crate::Broker;
use ottla_raft::recovery::{Recovery, Remains};
use ottla_raft::state::ids::{Endpoint, KRAFT_VERSIONS, ReplicaKey, Voter};
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::ids::BrokerId;

fn remains(node: &Node) -> Remains {
    Remains::read(node.disk(), DIR.as_ref()).unwrap()
}

fn end_process(node: &Node) {
    node.crash(Crash::Process);
    node.restart();
}

fn recover(controller: &Node, from: &Remains) {
    end_process(controller);
    let key = ReplicaKey { id: BrokerId(4), directory: None };
    let endpoints = vec![Endpoint { listener: "CONTROLLER".to_owned(), host: "d".to_owned(), port: 9093 }];
    let recovery = Recovery::plan(from, Voter { key, endpoints, kraft_versions: KRAFT_VERSIONS }, &[key.id]).unwrap();
    recovery.write(controller.disk(), DIR.as_ref(), controller.host().clock.wall()).unwrap();
    start_controller(controller, &[]);
}

#[test]
fn replica_that_is_in_sync_only_in_stale_metadata_does_not_lead() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "2").await;
        let stale = remains(&cluster.controller);
        kill(&cluster, 3).await;
        write(&cluster, 2).await;
        end_process(cluster.broker(1));
        end_process(cluster.broker(2));
        recover(&cluster.controller, &stale);
        start(&cluster, &[3]).await;
        cluster.sim.sleep(40 * SECOND).await;
        assert_eq!(leader(&cluster, 3).await, 0);
        start(&cluster, &[2, 1]).await;
        assert_eq!([1, 2, 3].map(|id| cluster.batches(id, 0)), [RECORDS + 2; 3]);
        assert_eq!(log_of(cluster.broker(3), 0), log_of(cluster.broker(1), 0));
    });
}

/// Formats nodes 2 and 3 again, and restarts them until their epoch is above that of `survivor`.
async fn form_empty_quorum(sim: &Sim, nodes: &[Node], survivor: &Remains) {
    for id in [2, 3] {
        nodes[id - 1].host().disk.remove_dir_all(DIR.as_ref()).unwrap();
        format_disk(&nodes[id - 1], id);
    }
    for _ in 0..=survivor.known_epoch.0 {
        for id in [2, 3] {
            end_process(&nodes[id - 1]);
            super::start(&nodes[id - 1], id);
        }
        sim.sleep(15 * SECOND).await;
    }
}

#[test]
fn survivor_does_not_follow_controllers_that_were_formatted_again() {
    // The survivor's log is shorter than the first epoch of the empty quorum, or longer.
    for age in [SECOND, 30 * SECOND] {
        Sim::run(1, async move |sim: Sim| {
            let (nodes, _) = whole_cluster(&sim).await;
            sim.sleep(age).await;
            nodes.iter().for_each(end_process);
            let before = remains(&nodes[0]);
            form_empty_quorum(&sim, &nodes, &before).await;
            let host = nodes[0].host();
            let started = host.within(30 * SECOND, Box::pin(Broker::start(host.clone(), config(1, &[])))).await;
            let reason = started.and_then(Result::err).expect("the start fails").to_string();
            assert!(reason.contains("recover-quorum"), "{reason}");
            assert_eq!(remains(&nodes[0]).end, before.end);
            assert!(host.disk.stat(format!("{DIR}/t-0").as_ref()).unwrap().is_some());
        });
    }
}
