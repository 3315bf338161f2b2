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
use ottla_metadata::tier_notes::{OUTLOOK, PENDING, TOKENS};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const TIER: &str = "tiered storage";
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);
const DEPOSED: &str = "The other copy has taken over from this one. What it has acknowledged since is lost, unless it is \
    in tiered storage at offsets that this cluster has not used.";

/// Let a cluster that was started from a copy of its disks own its object stores.
///
/// Such a cluster only reads the stores of tiered storage, of the lake and of backups. Without --execute, the command
/// prints which of them another copy owns, and what a take-over would lose.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Take the stores over, and fence the other copy.
    #[arg(long)]
    execute: bool,
    /// Do so although the listed records are lost.
    #[arg(long, requires = "execute")]
    accept_losses: bool,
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
    let mut stale = Vec::new();
    let mut losses = BTreeSet::new();
    for writer in writers(&client)? {
        let notes = writer.read()?;
        let state = match (notes.has_taken_over(), notes.had_rival()) {
            (true, _) => "this cluster owns the store",
            (false, false) => "the owner is not known yet",
            (false, true) => "another copy of this cluster owns the store",
        };
        output::line(format_args!("{}: {state}", writer.name));
        losses.extend(notes.is_deposed().then(|| DEPOSED.to_owned()));
        if writer.name == TIER && notes.is_stale() {
            losses.extend(outlook(&client)?);
        }
        stale.extend((notes.had_rival() && !notes.has_taken_over()).then_some(writer));
    }
    losses.iter().for_each(|loss| output::line(format_args!("- {loss}")));
    if stale.is_empty() {
        output::line("No store that this user can see has to be taken over.");
    } else if !arguments.execute {
        output::line("With --execute, this cluster becomes the owner, and the other copy only reads from then on.");
    } else if losses.is_empty() || arguments.accept_losses {
        execute(&client, &stale)?;
    } else {
        return Err(Failure::new("nothing was taken over: correct these differences, or add --accept-losses"));
    }
    Ok(())
}

/// Tiered storage comes first, so that the other writers find its partitions at their new ends.
fn execute(client: &Client, stale: &[Writer]) -> Result<(), Failure> {
    let mut holds = BTreeSet::new();
    for writer in stale {
        writer.take_over()?;
        output::line(format_args!("{}: taken over", writer.name));
        if writer.name == TIER {
            holds = outlook(client)?;
        }
    }
    holds.iter().for_each(|hold| output::line(format_args!("- {hold}")));
    if holds.is_empty() { Ok(()) } else { Err(Failure::silent()) }
}

/// Returns what the brokers report, once each has compared itself with the store.
fn outlook(client: &Client) -> Result<BTreeSet<String>, Failure> {
    let deadline = Instant::now() + PATIENCE;
    let mut sentences = BTreeSet::new();
    for broker in client.admin().list(Brokers::all()).wait().map_err(Failure::of)? {
        let text = loop {
            match Box::pin(unlisted(client, broker.id, OUTLOOK)).wait().map_err(Failure::of)? {
                text if text != PENDING => break text,
                _ if Instant::now() < deadline => std::thread::sleep(PAUSE),
                _ => {
                    break format!(
                        "Broker {} has not finished its comparison with the store; see `ottla health`.",
                        broker.id
                    );
                }
            }
        };
        sentences.extend(text.lines().map(str::to_owned));
    }
    Ok(sentences)
}

/// Returns a value that a broker describes only if it is named. It is empty on Apache Kafka.
async fn unlisted(client: &Client, broker: BrokerId, name: &str) -> Result<String, LedgerError> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigResource::BROKER,
        resource_name: broker.to_string().into(),
        configuration_keys: Some(vec![name.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = client.call(&Route::Broker(broker), &request).await.map_err(unavailable)?;
    let results = reply.body().map_err(unavailable)?.results;
    let result = results.first().ok_or_else(|| unavailable("the response is empty"))?;
    match ErrorCode::from_code(result.error_code) {
        ErrorCode::NONE => Ok(result.configs.iter().filter_map(|config| config.value.as_deref()).collect()),
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
            Err(LedgerError::Denied("give this user AlterConfigs on the cluster".to_owned()))
        }
        code => Err(unavailable(code)),
    }
}

fn writers(client: &Client) -> Result<Vec<Writer>, Failure> {
    let mut writers = Vec::new();
    // Brokers of Apache Kafka show no notes.
    for broker in client.admin().list(Brokers::all()).wait().map_err(Failure::of)? {
        let ledger = TierLedger { client: client.clone(), broker: broker.id };
        match ledger.read().wait() {
            Ok(notes) if notes == Notes::default() => continue,
            Ok(_) => writers.push(Writer { name: TIER.to_owned(), ledger: Box::new(ledger) }),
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
        Box::pin(async move { Ok(Notes::parse([unlisted(&self.client, self.broker, TOKENS).await?.as_str()])) })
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
