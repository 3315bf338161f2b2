//! The state of the quorum: a summary, or a table of replicas.

use crate::connection::Connection;
use crate::failure::Failure;
use crate::output::{self, json};
use crate::when::now_ms;
use ottla_client::admin::{ClusterId, Endpoint, Quorum, QuorumDescription, QuorumReplica};
use ottla_client::{Admin, Wait};
use ottla_wire::Uuid;
use serde_json::{Value, json};

/// What a column shows where a time is not known.
const UNKNOWN: i64 = -1;

#[derive(clap::Args, Debug)]
pub(super) struct Arguments {
    /// Print a summary.
    #[arg(long)]
    status: bool,
    /// Print the state of each replica.
    #[arg(long)]
    replication: bool,
    /// Print how long ago the times of --replication are.
    #[arg(long)]
    human_readable: bool,
}

/// Prints what the one option asks for.
pub(super) fn run(connection: &Connection, arguments: &Arguments) -> Result<(), Failure> {
    let refusal = match (arguments.status, arguments.replication) {
        (true, true) => "Only one of --status or --replication should be specified with describe sub-command",
        (false, false) => "One of --status or --replication must be specified with describe sub-command",
        (true, false) if arguments.human_readable => {
            "The option --human-readable is only supported along with --replication"
        }
        (true, false) => return status(&connection.open()?),
        (false, true) => return replication(&connection.open()?, arguments.human_readable),
    };
    Err(Failure::new(refusal))
}

fn leader(quorum: &QuorumDescription) -> Result<&QuorumReplica, Failure> {
    let id = quorum.leader;
    let leader = quorum.voters.iter().find(|voter| voter.id == id);
    leader.ok_or_else(|| Failure::new(format!("the leader {id} is not among the voters")))
}

fn status(admin: &Admin) -> Result<(), Failure> {
    let cluster_id = admin.describe(ClusterId).wait()?;
    let quorum = admin.describe(Quorum).wait()?;
    let leader = leader(&quorum)?;
    let behind = quorum.voters.iter().min_by_key(|voter| voter.end).unwrap_or(leader);
    json::whole(|| {
        json!({
            "cluster_id": cluster_id,
            "leader": quorum.leader.0,
            "leader_epoch": quorum.leader_epoch,
            "high_watermark": quorum.high_watermark,
            "max_follower_lag": leader.end - behind.end,
            "max_follower_lag_ms": Some(lag_ms(leader, behind)).filter(|ms| *ms != UNKNOWN),
            "voters": quorum.voters.iter().map(|voter| voter.id.0).collect::<Value>(),
            "observers": quorum.observers.iter().map(|observer| observer.id.0).collect::<Value>(),
        })
    });
    let lines = [
        ("ClusterId", cluster_id),
        ("LeaderId", quorum.leader.to_string()),
        ("LeaderEpoch", quorum.leader_epoch.to_string()),
        ("HighWatermark", quorum.high_watermark.to_string()),
        ("MaxFollowerLag", (leader.end - behind.end).to_string()),
        ("MaxFollowerLagTimeMs", lag_ms(leader, behind).to_string()),
        ("CurrentVoters", list(&quorum.voters)),
        ("CurrentObservers", list(&quorum.observers)),
    ];
    for (name, value) in lines {
        output::line(format_args!("{:24}{value}", format!("{name}:")));
    }
    Ok(())
}

/// How long ago the voter that is furthest behind had caught up, seen from the leader.
fn lag_ms(leader: &QuorumReplica, behind: &QuorumReplica) -> i64 {
    if leader.id == behind.id {
        return 0;
    }
    leader.caught_up_ms.zip(behind.caught_up_ms).map_or(UNKNOWN, |(leader, behind)| leader - behind)
}

/// Replicas as `--status` lists them, with their listeners where they are known.
fn list(replicas: &[QuorumReplica]) -> String {
    let endpoint = |Endpoint { listener, host, port }: &Endpoint| match host.contains(':') {
        true => format!("\"{listener}://[{host}]:{port}\""),
        false => format!("\"{listener}://{host}:{port}\""),
    };
    let one = |replica: &QuorumReplica| {
        let mut fields = vec![format!("\"id\": {}", replica.id)];
        fields.extend(replica.directory.map(|id| format!("\"directoryId\": \"{id}\"")));
        let endpoints: Vec<String> = replica.endpoints.iter().map(endpoint).collect();
        if !endpoints.is_empty() {
            fields.push(format!("\"endpoints\": [{}]", endpoints.join(", ")));
        }
        format!("{{{}}}", fields.join(", "))
    };
    format!("[{}]", replicas.iter().map(one).collect::<Vec<_>>().join(", "))
}

fn replication(admin: &Admin, human_readable: bool) -> Result<(), Failure> {
    let quorum = admin.describe(Quorum).wait()?;
    let leader = leader(&quorum)?;
    let now = now_ms();
    let time = |at: Option<i64>| match at {
        Some(at) if human_readable => format!("{} ms ago", now.saturating_sub(at).max(0)),
        at => at.unwrap_or(UNKNOWN).to_string(),
    };
    let row = |replica: &QuorumReplica, status: &str| {
        json::item(|| as_json(replica, leader, status));
        vec![
            replica.id.to_string(),
            replica.directory.unwrap_or(Uuid::ZERO).to_string(),
            replica.end.to_string(),
            (leader.end - replica.end).to_string(),
            time(replica.fetched_ms),
            time(replica.caught_up_ms),
            status.to_owned(),
        ]
    };
    let followers = quorum.voters.iter().filter(|voter| voter.id != leader.id);
    let mut rows = vec![row(leader, "Leader")];
    rows.extend(followers.map(|follower| row(follower, "Follower")));
    rows.extend(quorum.observers.iter().map(|observer| row(observer, "Observer")));
    let columns =
        ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"];
    output::table(&columns, &rows);
    Ok(())
}

fn as_json(replica: &QuorumReplica, leader: &QuorumReplica, status: &str) -> Value {
    let end = Some(replica.end).filter(|end| *end != UNKNOWN);
    json!({
        "id": replica.id.0,
        "directory_id": replica.directory.map(|id| id.to_string()),
        "log_end_offset": end,
        "lag": end.map(|end| leader.end - end),
        "last_fetch_ms": replica.fetched_ms,
        "last_caught_up_ms": replica.caught_up_ms,
        "status": status,
    })
}
