//! Finds or creates the replication slot, and checks that it still has the changes behind an offset.

use super::server::{LOG_END, Server, VERSION_13, VERSION_17, literal};
use super::settings::{FlushMode, Mismatch};
use super::stream::{Place, lsn_text};
use super::wire::Connection;
use ottla_connector::{Done, Fault};

const QUERY_CANCELED: &str = "57014";
const TOO_MANY_SLOTS: &str = "53400";
const ANEW: &str = "To copy the tables again, set snapshot.mode=when_needed, or reset the connector's offsets";

/// A row of `pg_replication_slots`.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// The server sends no transaction that ends before it.
    confirmed: u64,
    /// The server has removed log that the slot needs.
    is_lost: bool,
}

/// Returns the place at which the stream goes on, or why the changes behind `from` are gone.
pub(super) async fn resume(
    connection: &mut Connection,
    server: &Server,
    mut from: Place,
) -> Done<Result<Place, String>> {
    let settings = &server.settings;
    let trusts_slot = settings.mismatch == Mismatch::TrustSlot
        || (settings.mismatch == Mismatch::NoValidation && settings.flush_mode() == FlushMode::ConnectorAndDriver);
    let slot = read(connection, server).await?;
    let [end] = connection.row(&format!("SELECT {LOG_END}")).await?;
    let (name, offset, end) = (&settings.slot, lsn_text(from.commit), end.parse::<u64>()?);
    Ok(match slot {
        None => Err(format!(
            "the replication slot {name} does not exist, so the changes behind the offset {offset} are gone. \
             Correct slot.name or database.hostname. {ANEW}"
        )),
        Some(Slot { is_lost: true, .. }) => Err(format!(
            "the server has invalidated the replication slot {name} (wal_status=lost), so the changes behind the \
             offset {offset} are gone. Raise max_slot_wal_keep_size. {ANEW}"
        )),
        // A restored server, or a standby that was behind, writes other changes at the positions before the offset.
        Some(_) if from.commit > end => Err(format!(
            "the server's log ends at {}, before the offset {offset}, so it is not the log that was read. {ANEW}",
            lsn_text(end)
        )),
        Some(Slot { confirmed, .. }) if confirmed > from.commit && from.is_exact && !trusts_slot => Err(format!(
            "the replication slot {name} is at {}, ahead of the offset {offset}. It was recreated or advanced, so the \
             changes in between are gone. To go on without them, set offset.mismatch.strategy=trust_slot. {ANEW}",
            lsn_text(confirmed)
        )),
        Some(Slot { confirmed, .. }) => {
            from.skip_to(confirmed);
            Ok(from)
        }
    })
}

/// Returns the place of the slot. A missing or lost slot is created anew.
pub(super) async fn begin(connection: &mut Connection, server: &Server) -> Done<Place> {
    let name = literal(&server.settings.slot);
    match read(connection, server).await? {
        Some(Slot { is_lost: false, confirmed }) => return Ok(Place::at(confirmed)),
        Some(_) => connection.execute(&format!("SELECT pg_drop_replication_slot({name})"), &[]).await?,
        None => {}
    }
    let may_fail_over = server.version >= VERSION_17 && server.settings.is_failover_slot;
    let failover = if may_fail_over { ", failover => NOT pg_is_in_recovery()" } else { "" };
    // The server would go on waiting after the task has given up.
    let create = format!(
        "SET LOCAL statement_timeout = '45s'; SELECT pg_create_logical_replication_slot({name}, 'pgoutput'{failover})"
    );
    let remedies = [
        (QUERY_CANCELED, "A new slot waits for all open transactions; end the old ones that pg_stat_activity lists"),
        (TOO_MANY_SLOTS, "Drop an unused slot with pg_drop_replication_slot, or raise max_replication_slots"),
    ];
    connection.execute(&create, &remedies).await?;
    let slot =
        read(connection, server).await?.ok_or_else(|| Fault::Retry(format!("the new slot {name} was dropped")))?;
    tracing::info!(slot = server.settings.slot, at = lsn_text(slot.confirmed), "a replication slot was created");
    Ok(Place::at(slot.confirmed))
}

async fn read(connection: &mut Connection, server: &Server) -> Done<Option<Slot>> {
    let name = &server.settings.slot;
    let is_lost = if server.version >= VERSION_13 { "wal_status = 'lost'" } else { "false" };
    let query = format!(
        "SELECT plugin, database, confirmed_flush_lsn - '0/0', {is_lost} FROM pg_replication_slots WHERE slot_name = {}",
        literal(name)
    );
    let Some([plugin, database, confirmed, is_lost]) = connection.rows(&query).await?.pop() else { return Ok(None) };
    if database != server.endpoint.database {
        return Err(Fault::Stuck(format!(
            "the replication slot {name} is not of this database. Choose another slot.name"
        )));
    }
    if plugin != "pgoutput" {
        return Err(Fault::Stuck(format!(
            "the replication slot {name} has the plugin {plugin}, but only pgoutput is read. Run \
             SELECT pg_drop_replication_slot('{name}'), or choose another slot.name. {ANEW}"
        )));
    }
    let unready = |_| Fault::Retry(format!("the replication slot {name} is still being created"));
    Ok(Some(Slot { confirmed: confirmed.parse().map_err(unready)?, is_lost: is_lost == "t" }))
}
