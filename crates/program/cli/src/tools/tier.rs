//! `ottla tier`, and its subcommand `check`, which tries the store of a node's settings.

use crate::failure::{Failure, While};
use crate::{configuration, output};
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_metadata::random_uuid;
use ottla_objects::{Conditions, Key, Put, Store, StoreError, whole};
use ottla_tier::storage::{RemoteStorage, Resources, StorageSettings};
use ottla_tools::{TierArguments, print_tiers};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The longest time for one step.
const STEP_MAX: Duration = Duration::from_secs(30);
const CONTENT: &[u8] = b"This object was written by ottla tier check. It may be deleted.\n";
const LIFECYCLE: &str = "Give the bucket a lifecycle rule AbortIncompleteMultipartUpload with DaysAfterInitiation=1, \
    because a killed broker leaves its upload open. This command cannot see whether it has one.";

/// Print what tiered topics have on the disks and in the store, and whether their copies keep up.
#[derive(clap::Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    tiers: TierArguments,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Write, read, list and delete an object in the store that a node's settings name.
    Check {
        /// The node's server.properties.
        file: PathBuf,
        /// A setting that takes the place of the file's, `key=value`; may be repeated.
        #[arg(long = "override", value_name = "SETTING")]
        overrides: Vec<String>,
    },
}

/// The steps of a check, with an object in a folder of its own.
struct Trial<'a> {
    host: &'a Host,
    store: &'a dyn Store,
    folder: Key,
    key: Key,
    /// A larger object is uploaded in parts.
    part_bytes: usize,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    match &arguments.command {
        None => print_tiers(&arguments.tiers),
        Some(Command::Check { file, overrides }) => check(file, overrides),
    }
}

fn check(file: &Path, overrides: &[String]) -> Result<(), Failure> {
    let Some(tiering) = configuration::load(file, overrides)?.tiering else {
        let file = file.display();
        return Err(Failure::new(format!("{file} has no store: set remote.log.storage.system.enable=true")));
    };
    let settings =
        StorageSettings::read(tiering.storage_class.as_deref(), &tiering.storage_prefix, &tiering.plugin_settings);
    let settings = settings.map_err(Failure::of)?;
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let host = runtime.host();
    let store = settings.store(&host).map_err(Failure::of)?;
    // This reads the key pairs, as the start of a node does.
    let resources = Resources { memory_bytes: tiering.memory_bytes, cache_dir: None };
    RemoteStorage::over(&host, store.clone(), &settings, resources).map_err(Failure::of)?;
    let key = |rest: &str| {
        Key::new(format!("{}ottla-check{rest}", settings.key_prefix()))
            .expect("the prefix was checked with the settings")
    };
    let name = format!("/{}", random_uuid(&*host.chance));
    let trial =
        Trial { host: &host, store: &*store, folder: key(""), key: key(&name), part_bytes: settings.part_bytes() };
    output::line(format_args!("Trying {store} with the object {}.", trial.key));
    let works = runtime.block_on(Box::pin(trial.run()));
    if works && settings.is_bucket() {
        output::line(LIFECYCLE);
    }
    runtime.abandon();
    if works { Ok(()) } else { Err(Failure::silent()) }
}

impl Trial<'_> {
    /// Returns whether all steps have succeeded.
    async fn run(&self) -> bool {
        if !self.step("put", self.put_first()).await {
            output::line("The other steps need that object, and were not tried.");
            return false;
        }
        let results = [
            self.step("conditional put", self.put_again()).await,
            self.step("ranged get", self.get()).await,
            self.step("list", self.list()).await,
            self.step("upload in parts", self.put_parts()).await,
            self.step("delete", self.delete()).await,
        ];
        !results.contains(&false)
    }

    async fn step(&self, name: &str, work: impl Future<Output = Result<(), StoreError>>) -> bool {
        let begun = self.host.clock.monotonic();
        let silent = || Err(failed("the store has not responded in 30 s; check its address and the network to it"));
        let result = self.host.within(STEP_MAX, work).await.unwrap_or_else(silent);
        match &result {
            Ok(()) => {
                output::line(format_args!("{name:16} ok, {} ms", self.host.clock.monotonic().since(begun).as_millis()))
            }
            Err(error) => output::line(format_args!("{name:16} FAILED: {error}")),
        }
        result.is_ok()
    }

    async fn put_first(&self) -> Result<(), StoreError> {
        self.store.put(&self.key, whole(CONTENT.into()), Put::Replace).await.map_err(|error| match error {
            StoreError::Failed(why) => failed(&format!("{why}; check that the store is up, and its address")),
            other => other,
        })
    }

    async fn put_again(&self) -> Result<(), StoreError> {
        let why = match Conditions::probe(self.store, &self.key, CONTENT.into()).await? {
            Conditions::Honoured => return Ok(()),
            Conditions::Refused(why) => why,
            Conditions::Ignored => "the store has replaced an object in spite of If-None-Match".to_owned(),
        };
        Err(failed(&format!("{why}. Only a restore from the bucket needs this; use a server that supports it")))
    }

    /// Replaces the object and compares its size, as the copy of a segment does.
    async fn put_parts(&self) -> Result<(), StoreError> {
        let content = CONTENT.repeat(self.part_bytes / CONTENT.len() + 2);
        let put = || self.store.put(&self.key, whole(content.clone().into()), Put::Replace);
        // A broker repeats a copy too, such as after a checksum was refused.
        match put().await {
            Err(StoreError::Failed(_)) => put().await?,
            first => first?,
        }
        let size = content.len() as u64;
        let is_whole = self.store.head(&self.key).await?.size == size
            && self.store.get(&self.key, size - CONTENT.len() as u64..size).await? == CONTENT;
        is_whole
            .then_some(())
            .ok_or_else(|| failed("other bytes came back; use a server that supports uploads in parts"))
    }

    async fn get(&self) -> Result<(), StoreError> {
        let is_right = self.store.get(&self.key, 5..20).await? == CONTENT[5..20];
        is_right.then_some(()).ok_or_else(|| failed("other bytes came back; use a server that supports Range"))
    }

    async fn list(&self) -> Result<(), StoreError> {
        let is_listed = self.store.list(Some(&self.folder), None).await?.iter().any(|listed| listed.key == self.key);
        is_listed
            .then_some(())
            .ok_or_else(|| failed("the new object is not listed; use a server with consistent listings"))
    }

    async fn delete(&self) -> Result<(), StoreError> {
        self.store.delete(&self.key).await?;
        match self.store.head(&self.key).await {
            Err(StoreError::Missing) => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(failed("the object is still there; remove locks and caches that keep deleted objects")),
        }
    }
}

fn failed(text: &str) -> StoreError {
    StoreError::Failed(text.to_owned())
}
