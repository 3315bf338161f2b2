//! Properties of the assignor over random groups that grow and shrink.

use super::text;
use crate::group::consumer::tests::scene::Scene;
use crate::group::streams::assign::{Participant, assign};
use crate::group::streams::settings::Settings;
use crate::group::streams::{Layout, Member, Role, TaskId, Tasks, Topology};
use crate::group::{DecisionContext, GroupSettings};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

/// One subtopology with state and one without.
fn fixture(partitions: i32, standbys: usize) -> (Layout, Settings) {
    let mut scene = Scene::new(GroupSettings::default());
    ["in", "log", "other"].into_iter().for_each(|topic| scene.topic(topic, partitions, 0));
    let image = Arc::new(scene.image().clone());
    let context = DecisionContext { group: &"g".into(), settings: &scene.settings, image: &image, now: scene.now };
    let layout = Layout::of(&Topology::load(text::topology("in,+log/other", 0)), &image).unwrap();
    (layout, Settings { standbys, tags: vec!["zone".to_owned()], ..Settings::of(context) })
}

fn member(id: usize, process: u8) -> Member {
    let tags = [("zone".into(), (process % 3).to_string().into())].into();
    Member { process: process.to_string().into(), tags, ..Member::new(id.to_string().into()) }
}

/// Assigns, and lets every member reconcile. Returns how many active tasks have left a member.
fn rebalance(members: &mut [Member], layout: &Layout, settings: &Settings) -> usize {
    let participants: Vec<_> =
        members.iter().map(|member| Participant { member, target: Some(&member.assigned), progress: None }).collect();
    let targets: Vec<Tasks> = assign(&participants, layout, settings);
    let mut moved = 0;
    for (member, target) in members.iter_mut().zip(targets) {
        moved += member.assigned.of(Role::Active).difference(target.of(Role::Active)).count();
        member.assigned = target;
    }
    moved
}

fn check_task(members: &[Member], task: &TaskId, standbys: usize) {
    let distinct = |members: &[&Member], of: fn(&Member) -> &Arc<str>| {
        members.iter().map(|one| of(one)).collect::<BTreeSet<_>>().len()
    };
    let all: Vec<&Member> = members.iter().collect();
    let holders: Vec<&Member> = members.iter().filter(|member| member.assigned.role(task).is_some()).collect();
    assert_eq!(
        holders.iter().filter(|one| one.assigned.role(task) == Some(Role::Active)).count(),
        1,
        "one active owner"
    );
    assert_eq!(holders.len(), (1 + standbys).min(distinct(&all, |one| &one.process)), "as many standbys as possible");
    assert_eq!(holders.len(), distinct(&holders, |one| &one.process), "a process has a task once");
    let zones = distinct(&holders, |one| &one.tags["zone"]);
    assert_eq!(zones, holders.len().min(distinct(&all, |one| &one.tags["zone"])), "as many zones as possible");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn tasks_are_balanced_spread_and_move_only_for_balance(
        partitions in 1..12_i32,
        standbys in 0..3_usize,
        steps in prop::collection::vec((0..6_u8, any::<bool>(), any::<prop::sample::Index>()), 1..12),
    ) {
        let (layout, settings) = fixture(partitions, standbys);
        let mut members = Vec::new();
        for (id, (process, leaves, which)) in steps.into_iter().enumerate() {
            let leaves = leaves && members.len() > 1;
            if leaves { drop(members.remove(which.index(members.len()))) } else { members.push(member(id, process)) }
            let moved = rebalance(&mut members, &layout, &settings);
            let counts: Vec<usize> = members.iter().map(|member| member.assigned.of(Role::Active).len()).collect();
            prop_assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{counts:?}");
            prop_assert!(moved <= if leaves { 0 } else { *counts.last().unwrap() }, "only a new member takes tasks away");
            for task in layout.tasks() {
                check_task(&members, &task, if layout.is_stateful(&task) { standbys } else { 0 });
            }
            prop_assert_eq!(rebalance(&mut members.clone(), &layout, &settings), 0, "nothing moves without a reason");
        }
    }
}
