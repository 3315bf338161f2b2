//! Guards of a cluster and of its copies, on simulated time.

use crate::{BEAT, Guard, Ledger, LedgerError, Notes, Place, Standing, TokenObject, WATCH};
use ottla_host::planted::{Bug, plant};
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Host};
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore, Rates};
use ottla_objects::{Key, Put, Store, StoreError, whole};
use ottla_sim::Sim;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

const MOMENT: Duration = Duration::from_secs(6);

/// A cluster with a ledger like that of a group: writes take time, and the last one wins.
#[derive(Clone)]
struct Cluster {
    host: Host,
    store: Arc<dyn Store>,
    faults: Faults,
    text: Arc<Mutex<String>>,
}

/// A guard that runs until it is dropped.
struct Process {
    guard: Guard,
    task: Arc<dyn TaskHandle>,
}

impl Ledger for Cluster {
    fn read(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        Box::pin(async { Ok(self.notes()) })
    }

    fn write<'a>(&'a self, notes: &'a Notes) -> BoxFuture<'a, Result<(), LedgerError>> {
        Box::pin(async {
            self.host.sleep(Duration::from_millis(self.host.chance.below("ledger", 50))).await;
            *self.text.lock() = notes.text();
            Ok(())
        })
    }

    fn is_durable(&self) -> bool {
        false
    }
}

impl Cluster {
    fn notes(&self) -> Notes {
        Notes::parse([self.text.lock().as_str()])
    }

    fn copy(&self) -> Cluster {
        Cluster { text: Arc::new(Mutex::new(self.text.lock().clone())), ..self.clone() }
    }

    fn spawn(&self, site: &str, boot: u32) -> Process {
        let object = TokenObject { store: self.store.clone(), key: key("token") };
        let guard =
            Guard::new(&self.host, "the test", object, Box::new(self.clone()), Place::new(site, &[boot.to_string()]));
        Process { task: self.host.tasks.spawn("guard", Box::pin(guard.clone().run())), guard }
    }

    async fn start(&self, site: &str, boot: u32) -> Process {
        let process = self.spawn(site, boot);
        self.host.sleep(MOMENT).await;
        process
    }
}

impl Process {
    fn standing(&self) -> Standing {
        self.guard.standing().borrow().clone()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn key(name: &str) -> Key {
    Key::new(name).unwrap()
}

fn story(story: impl AsyncFn(Cluster) + Copy + 'static) {
    for seed in 0..3 {
        Sim::run(seed, async move |sim: Sim| {
            let host = sim.node("a").host();
            let faults = Faults::default();
            let store = Arc::new(FaultyStore::new(&host, Arc::new(MemoryStore::default()), faults.clone()));
            story(Cluster { host, store, faults, text: Arc::default() }).await;
        });
    }
}

#[test]
fn restart_needs_no_wait_and_makes_a_copy_of_the_stopped_cluster_stale() {
    story(async |live| {
        drop(live.start("live", 1).await);
        let copy = live.copy();
        assert_eq!(live.start("live", 1).await.standing(), Standing::Owner);
        let rehearsal = copy.start("copy", 1).await;
        live.store.put(&key("only"), whole("copy".into()), Put::Create).await.unwrap();
        let store = rehearsal.guard.protect(live.store.clone());
        assert!(matches!(store.delete(&key("only")).await, Err(StoreError::Refused(_))));
        assert_eq!(store.get(&key("only"), 0..9).await.unwrap(), "copy");
        assert!(copy.notes().is_stale() && !live.notes().is_stale());
    });
}

#[test]
fn fresh_copy_stays_stale_when_the_live_cluster_and_its_token_are_gone() {
    story(async |live| {
        let owner = live.start("same", 1).await;
        let copy = live.copy();
        let rehearsal = copy.start("same", 2).await;
        assert_eq!(rehearsal.standing(), Standing::Watching);
        live.host.sleep(BEAT).await;
        drop([owner, rehearsal]);
        live.store.delete(&key("token")).await.unwrap();
        let again = copy.start("same", 2).await;
        live.host.sleep(2 * WATCH).await;
        assert_eq!(again.standing(), Standing::Stale);
    });
}

#[test]
fn power_loss_that_takes_the_last_notes_costs_only_the_watch() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        let on_disk = live.copy();
        live.host.sleep(2 * BEAT).await;
        drop(owner);
        let peer = on_disk.start("peer", 2).await;
        let rebooted = on_disk.start("live", 2).await;
        assert_eq!(rebooted.standing(), Standing::Watching);
        live.host.sleep(WATCH).await;
        assert_eq!([rebooted.standing(), peer.standing()], [Standing::Owner, Standing::Owner]);
    });
}

#[test]
fn owner_replaces_a_damaged_token() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        live.store.put(&key("token"), whole("".into()), Put::Replace).await.unwrap();
        live.host.sleep(MOMENT).await;
        assert!(owner.guard.confirm().await.is_ok() && !live.notes().had_rival());
    });
}

#[test]
fn outage_of_the_store_does_not_count_as_a_watch() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        let rehearsal = live.copy().start("copy", 1).await;
        for is_away in [true, false] {
            live.faults.set_away(is_away);
            live.host.sleep(2 * WATCH).await;
        }
        assert_eq!([owner.standing(), rehearsal.standing()], [Standing::Owner, Standing::Stale]);
    });
}

#[test]
fn take_over_fences_the_other_cluster_and_can_be_undone() {
    story(async |live| {
        let copy = live.copy();
        let first = live.start("live", 1).await;
        let second = copy.start("copy", 1).await;
        for (cluster, winner, loser) in [(&copy, &second, &first), (&live, &first, &second)] {
            let mut notes = cluster.notes();
            notes.take_over();
            cluster.write(&notes).await.unwrap();
            live.host.sleep(2 * MOMENT).await;
            assert!(winner.guard.confirm().await.is_ok() && cluster.notes().has_taken_over());
            assert_eq!(loser.standing(), Standing::Stale);
        }
    });
}

#[test]
fn processes_of_one_cluster_never_take_each_other_for_copies() {
    story(async |live| {
        let mut processes: Vec<_> = (0..3).map(|boot| live.spawn("live", boot)).collect();
        live.faults.set_rates(Rates {
            busy: 50,
            lost_response: 50,
            late: 50,
            repeated: 50,
            damaged: 20,
            late_max: WATCH,
            delay: Duration::from_millis(10),
        });
        for boot in 3..60 {
            live.host.sleep(WATCH / 2).await;
            assert!(processes.iter().all(|process| process.standing() != Standing::Stale));
            processes[boot as usize % 3] = live.spawn("live", boot);
        }
        live.faults.set_rates(Rates::default());
        live.host.sleep(3 * WATCH).await;
        assert_eq!(live.start("new", 1).await.standing(), Standing::Owner);
        assert!(live.text.lock().len() < 4096);
    });
}

#[test]
fn change_fails_soon_if_the_store_hangs() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        live.faults.set_rates(Rates { delay: 10 * WATCH, ..Rates::default() });
        let confirmed = live.host.within(BEAT, owner.guard.confirm()).await;
        assert!(matches!(confirmed, Some(Err(StoreError::Failed(why))) if why.contains("has not responded")));
        assert_eq!(owner.standing(), Standing::Owner);
    });
}

#[test]
fn former_owner_changes_nothing_once_the_store_has_another_token() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        let token = r#"{"rank":{"generation":1,"number":1},"writer":"other","site":"","boot":""}"#;
        live.store.put(&key("token"), whole(token.into()), Put::Replace).await.unwrap();
        assert!(owner.guard.protect(live.store.clone()).delete(&key("token")).await.is_err());
    });
}

#[test]
fn change_waits_until_a_peer_has_repaired_the_note_of_its_token() {
    story(async |live| {
        let owner = live.start("live", 1).await;
        let token = r#"{"rank":{"generation":0,"number":2},"writer":"peer","site":"","boot":""}"#;
        live.store.put(&key("token"), whole(token.into()), Put::Replace).await.unwrap();
        let peer = live.clone();
        let repair = async move {
            peer.host.sleep(MOMENT / 3).await;
            peer.write(&Notes::parse([&*peer.notes().text(), r#"{"writers":{"peer":2}}"#])).await.unwrap();
        };
        let _task = live.host.tasks.spawn("repair", Box::pin(repair));
        assert_eq!(owner.guard.confirm().await, Ok(()));
    });
}

#[test]
fn stories_catch_the_planted_bugs() {
    let stories: [(Bug, fn()); 3] = [
        (Bug::SkippedWatch, fresh_copy_stays_stale_when_the_live_cluster_and_its_token_are_gone),
        (Bug::KeptToken, restart_needs_no_wait_and_makes_a_copy_of_the_stopped_cluster_stale),
        (Bug::UnreadToken, former_owner_changes_nothing_once_the_store_has_another_token),
    ];
    for (bug, story) in stories {
        let _planted = plant(bug);
        assert!(std::panic::catch_unwind(story).is_err(), "{bug:?} is not caught");
    }
}
