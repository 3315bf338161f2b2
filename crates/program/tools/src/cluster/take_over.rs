//! `ottla take-over`: makes a stale copy of a cluster the owner of its object stores.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{Brokers, Configs};
use ottla_client::{Client, Groups, Route, Wait};
use ottla_guard::{GroupLedger, LEASE, Ledger, LedgerError, Notes};
use ottla_host::BoxFuture;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::ConfigResource;
use ottla_metadata::tier_notes::TOKENS;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);
const CONSEQUENCES: &str = "With --execute, this cluster becomes the owner, and the other copy only reads from then on. \
    This cluster's settings then decide what is deleted, and they are as old as its disks: check retention.ms, \
    retention.bytes and the list of topics first.";

/// Let a cluster that was started from a copy of its disks own its object stores.
///
/// Such a cluster only reads the stores of tiered storage, of the lake and of backups. Without --execute, the command
/// prints which of them another copy owns.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Take the stores over, and fence the other copy.
    #[arg(long)]
    execute: bool,
}

/// A writer of a store.
struct Writer {
    name: String,
    ledger: Box<dyn Ledger>,
}

/// The notes of tiered storage, through one broker.
struct TierLedger {
    client: Client,
    broker: BrokerId,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let client = arguments.bootstrap.client(&arguments.bootstrap.settings()?, PATIENCE)?;
    let mut is_stale = false;
    for writer in writers(&client)? {
        let notes = writer.read()?;
        is_stale |= notes.is_stale();
        let state = if notes.has_taken_over() {
            "this cluster owns the store"
        } else if !notes.had_rival() {
            "the owner is not known yet"
        } else if arguments.execute {
            writer.take_over()?;
            "taken over"
        } else {
            "another copy of this cluster owns the store"
        };
        output::line(format_args!("{}: {state}", writer.name));
    }
    if !is_stale {
        output::line("No store that this user can see has to be taken over.");
    } else if !arguments.execute {
        output::line(CONSEQUENCES);
    }
    Ok(())
}

fn writers(client: &Client) -> Result<Vec<Writer>, Failure> {
    let mut writers = Vec::new();
    // Brokers of Apache Kafka show no notes.
    for broker in client.admin().list(Brokers::all()).wait().map_err(Failure::of)? {
        let ledger = TierLedger { client: client.clone(), broker: broker.id };
        match ledger.read().wait() {
            Ok(notes) if notes == Notes::default() => continue,
            Ok(_) => writers.push(Writer { name: "tiered storage".to_owned(), ledger: Box::new(ledger) }),
            Err(LedgerError::Denied(why)) => output::line(format_args!("tiered storage: unknown; {why}")),
            Err(error @ LedgerError::Unavailable(_)) => return Err(Failure::of(error)),
        }
        break;
    }
    let groups = client.admin().list(Groups::all()).wait().map_err(Failure::of)?;
    let names = groups.iter().filter_map(|group| GroupLedger::name_in(&group.name));
    writers
        .extend(names.map(|name| Writer { name: name.to_owned(), ledger: Box::new(GroupLedger::new(client, name)) }));
    Ok(writers)
}

impl Writer {
    fn read(&self) -> Result<Notes, Failure> {
        self.ledger.read().wait().map_err(Failure::of)
    }

    /// A process of the cluster may replace the notes meanwhile, so they are written until the store has its token.
    fn take_over(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            let mut notes = self.read()?;
            if notes.has_taken_over() {
                // By then the other cluster has noticed it, and so have all brokers of this one.
                std::thread::sleep(3 * LEASE);
                return Ok(());
            }
            if notes.is_stale() {
                notes.take_over();
                self.ledger.write(&notes).wait().map_err(Failure::of)?;
            }
            std::thread::sleep(PAUSE);
        }
        Err(Failure::new(format!(
            "{} takes its store over as soon as it runs and can write there; run this command again then",
            self.name
        )))
    }
}

impl Ledger for TierLedger {
    fn read(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        Box::pin(async move {
            let resource = DescribeConfigsResource {
                resource_type: ConfigResource::BROKER,
                resource_name: self.broker.to_string().into(),
                configuration_keys: Some(vec![TOKENS.into()]),
            };
            let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
            let reply = self.client.call(&Route::Broker(self.broker), &request).await.map_err(unavailable)?;
            let results = reply.body().map_err(unavailable)?.results;
            match results
                .first()
                .map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |result| ErrorCode::from_code(result.error_code))
            {
                ErrorCode::NONE => {
                    Ok(Notes::parse(results[0].configs.iter().filter_map(|config| config.value.as_deref())))
                }
                ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                    Err(LedgerError::Denied("give this user AlterConfigs on the cluster".to_owned()))
                }
                code => Err(unavailable(code)),
            }
        })
    }

    fn write<'a>(&'a self, notes: &'a Notes) -> BoxFuture<'a, Result<(), LedgerError>> {
        let change = Configs::broker(self.broker).set(TOKENS, notes.text());
        Box::pin(async move { self.client.admin().alter(change).await.map_err(unavailable) })
    }

    fn is_durable(&self) -> bool {
        true
    }
}

fn unavailable(error: impl std::fmt::Display) -> LedgerError {
    LedgerError::Unavailable(format!("tiered storage: {error}"))
}
