//! Opens the binlog at an offset or at its end.

use super::cursor::Cursor;
use super::stream::BinlogStream;
use super::wire::{Request, Wire};
use crate::changes::{Offset, Start};
use crate::connection::Dialect;
use crate::mysql::catalogue::Catalogue;
use crate::mysql::gtid::{GtidSet, Source, uuid_text};
use crate::mysql::place::Place;
use crate::mysql::server::{Link, Server, ServerKind};
use ottla_connector::Done;
use std::sync::Arc;

/// Checks that the user may read the binlog.
pub(crate) async fn check_privilege(server: &Arc<Server>) -> Done {
    let end = Box::pin(Link::open(server)).await?.end_of_log().await?;
    Box::pin(Wire::open(server, Request::Again(&end))).await.map(drop)
}

pub(crate) async fn open(server: &Arc<Server>, from: Option<&Offset>) -> Done<Start<BinlogStream>> {
    let mut link = Link::open(server).await?;
    let mut cursor = match from {
        Some(offset) => Cursor::read(offset)?,
        None => new_start(&mut link).await?,
    };
    if server.kind == ServerKind::MySqlWithoutGtids || (server.settings.ignores_gtids && from.is_some()) {
        cursor.gtids = None;
    }
    if let (ServerKind::MySqlWithGtids, Some(gtids)) = (server.kind, &mut cursor.gtids)
        && let Err(why) = reconcile(&mut link, gtids).await?
    {
        return Ok(gone(server, &cursor, &why));
    }
    let request = match &cursor.gtids {
        Some(gtids) if server.kind == ServerKind::MySqlWithGtids || !gtids.is_empty() => Request::Behind(gtids),
        _ => Request::From(&cursor.place),
    };
    let wire = match Wire::open(server, request).await? {
        Ok(wire) => wire,
        Err(why) => return Ok(gone(server, &cursor, &why)),
    };
    if server.kind == ServerKind::MariaDb && cursor.gtids.is_none() {
        cursor.gtids = Some(gtids_at(&mut link, &cursor.place).await?);
    }
    let mut stream = BinlogStream::new(server, wire, cursor, Catalogue::new(link));
    if from.is_none() {
        stream.announce_tables().await?;
    }
    Ok(Start::Open(stream))
}

/// Returns the end of the binlog. With GTIDs, a transaction that is logged but not yet visible is still ahead of it.
async fn new_start(link: &mut Link) -> Done<Cursor> {
    let place = link.end_of_log().await?;
    let gtids = match link.server.kind {
        ServerKind::MySqlWithGtids => Some(link.gtids("@@global.gtid_executed").await?),
        ServerKind::MySqlWithoutGtids | ServerKind::MariaDb => None,
    };
    Ok(Cursor::new(place, gtids))
}

async fn gtids_at(link: &mut Link, place: &Place) -> Done<GtidSet> {
    link.gtids(&format!("BINLOG_GTID_POS({}, {})", Dialect::MySql.literal(&place.file), place.offset)).await
}

/// Checks that the server has all transactions that were read. Purged ones of unwanted sources count as read.
async fn reconcile(link: &mut Link, gtids: &mut GtidSet) -> Done<Result<(), String>> {
    let server = link.server.clone();
    let is_wanted = |source: &Source| server.gtid_filter.accepts(|| uuid_text(source.uuid));
    // The last transactions of the binlog may still wait for their commit.
    let [owned] = link.row("SELECT @@global.gtid_owned").await?;
    let executed = link.gtids("@@global.gtid_executed").await?;
    let is_known =
        |source: &Source, first, last| executed.covers(source, first, last) || owned.contains(&uuid_text(source.uuid));
    if let Some((source, first, last)) =
        gtids.intervals().find(|(source, first, last)| is_wanted(source) && !is_known(source, *first, *last))
    {
        return Ok(Err(format!("the server lacks some of the transactions {source}:{first}-{last}, which were read")));
    }
    for (source, first, last) in
        link.gtids("@@global.gtid_purged").await?.intervals().filter(|(source, ..)| !is_wanted(source))
    {
        gtids.insert(source, first, last);
    }
    Ok(Ok(()))
}

fn gone(server: &Server, cursor: &Cursor, why: &str) -> Start<BinlogStream> {
    let gtids = cursor.gtids.as_ref().map(|gtids| format!(" (GTIDs {gtids})")).unwrap_or_default();
    Start::Gone(format!(
        "the binlog behind {}{gtids} is not on the server at {}: {}. If it was purged, raise binlog_expire_logs_seconds",
        cursor.place,
        server.endpoint,
        why.trim_end_matches('.')
    ))
}
