//! A store with faults, and the commands of its operator.

use crate::mirrors::site::{SECOND, Site};
use ottla_backup::restore::{Event, Restore, Wish};
use ottla_backup::settings::Schedule;
use ottla_backup::status::{Summary, listing};
use ottla_backup::writer::{Board, Coverage, Writer};
use ottla_backup::{BackupError, Backups};
use ottla_guard::Place;
use ottla_objects::cipher::KeyPair;
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore};
use ottla_objects::{Key, Opened, Put, Store, whole};
use ottla_sim::Sim;
use parking_lot::Mutex;
use std::sync::Arc;

const PUBLIC_KEY: &str = include_str!("../../../../../../node/tier/tests/data/plugin/public.pem");
const PRIVATE_KEY: &str = include_str!("../../../../../../node/tier/tests/data/plugin/private.pem");

pub(in crate::mirrors) struct Vault {
    sim: Sim,
    pub(super) store: Arc<MemoryStore>,
    pub(super) faults: Faults,
    pub(super) schedule: Schedule,
    /// The ids of the key pairs in the settings. New objects are encrypted for the first one.
    pub(super) pairs: &'static [&'static str],
}

impl Vault {
    pub(in crate::mirrors) fn new(sim: &Sim) -> Vault {
        let schedule =
            Schedule { interval: 10 * SECOND, retention_ms: None, selection: None, registry: None, is_of_tier: false };
        Vault { sim: sim.clone(), store: Arc::default(), faults: Faults::default(), schedule, pairs: &[] }
    }

    fn open(&self, node: &str) -> Backups {
        let store = Arc::new(FaultyStore::new(&self.sim.node("store").host(), self.store.clone(), self.faults.clone()));
        Backups::new(
            &self.sim.node(node).host(),
            Opened { store, root: "memory".into(), prefix: String::new() },
            self.pairs.iter().map(|id| KeyPair::read(id, PUBLIC_KEY, PRIVATE_KEY).unwrap()).collect(),
            self.pairs.first().copied(),
        )
        .unwrap()
    }

    pub(super) fn writer(&self, site: &Site, node: &str) -> Writer {
        let address = site.nodes.iter().map(|node| format!("{}:9092", node.name())).collect::<Vec<_>>().join(",");
        Writer {
            backups: self.open(node),
            schedule: self.schedule.clone(),
            name: node.to_owned(),
            place: Place::of_client("boot".into(), &address),
            client: [("bootstrap.servers".to_owned(), address)].into(),
            is_in_broker: false,
            board: Board::new(&self.sim.node(node).host()),
        }
    }

    /// Kills the writer on a node, and starts one.
    pub(super) fn start(&self, site: &Site, node: &str) -> Board {
        self.sim.node(node).restart();
        let writer = self.writer(site, node);
        let board = writer.board.clone();
        self.sim.node(node).spawn("backup", async move { match writer.run().await {} });
        board
    }

    /// Takes one point, and returns the backup with it.
    pub(in crate::mirrors) async fn point(&self, site: &Site) -> Summary {
        self.sim.sleep(SECOND).await;
        self.writer(site, "operator").once(Coverage::NewRecords).await.unwrap();
        self.summary().await
    }

    pub(super) async fn summary(&self) -> Summary {
        listing(&self.open("operator").find(None).await.unwrap()[0]).await.unwrap().unwrap().summary
    }

    pub(super) async fn verify(&self) -> Vec<String> {
        ottla_backup::verify::verify(&self.open("operator").find(None).await.unwrap()[0], &|_, _| ())
            .await
            .unwrap()
            .faults
    }

    /// Returns all notes of a restore.
    pub(super) async fn restore(&self, site: &Site, wish: Wish) -> Result<String, BackupError> {
        let restore = Restore::prepare(&self.open("operator"), &site.admin, wish).await?;
        let notes = Mutex::new(restore.notes.join("\n"));
        let report = |event| {
            if let Event::Note(note) = event {
                notes.lock().push_str(&note);
            }
        };
        restore.run(&report).await?;
        Ok(notes.into_inner())
    }

    pub(super) fn keys(&self, folder: &str) -> Vec<Key> {
        self.store.keys().into_iter().filter(|key| key.as_str().contains(folder)).collect()
    }

    /// Renames a field in the newest state, which then lacks it like a state of an earlier release.
    pub(super) async fn hide_field(&self, name: &str) {
        let unpack = async |key: &Key, base: &[u8]| {
            let bytes = self.store.get(key, 0..1 << 30).await.unwrap();
            let (head, content) = bytes.split_at(9 + u32::from_be_bytes(bytes[5..9].try_into().unwrap()) as usize);
            let decoder = zstd::Decoder::with_ref_prefix(&content[..content.len() - 4], base).unwrap();
            (head.to_vec(), std::io::read_to_string(decoder).unwrap())
        };
        let base = unpack(&self.keys("bases").pop().unwrap(), &[]).await.1;
        let key = self.keys("states").pop().unwrap();
        let (mut bytes, json) = unpack(&key, base.as_bytes()).await;
        assert!(json.contains(name));
        bytes.extend(zstd::encode_all(json.replace(name, "hidden").as_bytes(), 0).unwrap());
        bytes.extend(ottla_wire::batch::crc(&bytes).to_be_bytes());
        self.store.put(&key, whole(bytes.into()), Put::Replace).await.unwrap();
    }

    /// Inverts the tenth byte of an object, which a second call undoes.
    pub(super) async fn damage(&self, key: &Key) {
        let mut bytes = self.store.get(key, 0..1 << 30).await.unwrap().to_vec();
        bytes[9] ^= 0xff;
        self.store.put(key, whole(bytes.into()), Put::Replace).await.unwrap();
    }
}
