//! Gives up a session. A server goes on dealing the messages of a shared subscription to a session without a client.

use crate::filter::is_shared;
use crate::link::{Broken, Link};
use crate::login::{self, log_in};
use crate::options::Options;
use crate::packet::{self, FAILURE, Identity, Incoming, reason};
use crate::session::{Cursor, TURN, is_generated};
use ottla_connector::{Departure, Done, Fault, host};
use std::collections::BTreeSet;
use std::time::Duration;

/// A session ends only if nothing will name it any more. Otherwise it keeps its queue for a later task.
pub(crate) async fn leave(options: &Options, cursor: &Cursor, why: Departure) -> Done {
    let id = &cursor.client_id;
    if id.is_empty() || options.settings.is_clean && !cursor.has_session {
        return Ok(());
    }
    let left = if why == Departure::OffsetDeleted && is_generated(id) && *id != options.settings.client_id {
        login::trial(options, id).await
    } else {
        give_up_shares(options, id, &cursor.filters).await
    };
    left.map_err(|(Broken::Lost(why) | Broken::Refused(why))| {
        Fault::Retry(format!("the MQTT session {id} still collects messages, because {why}"))
    })
}

/// Unsubscribes a session from the shared ones among `filters`. It acknowledges no message, so the queue stays.
pub(crate) async fn give_up_shares(
    options: &Options,
    client_id: &str,
    filters: &BTreeSet<String>,
) -> Result<(), Broken> {
    let shared: Vec<String> = filters.iter().filter(|filter| is_shared(filter)).cloned().collect();
    if shared.is_empty() {
        return Ok(());
    }
    let mut link = log_in(options, Identity { client_id, is_clean: false }).await?.link;
    packet::unsubscribe(shared, link.version, &mut link.output);
    let timeout = Duration::from_secs(options.settings.connect_timeout_s.into());
    let codes = host().within(timeout, confirmation(&mut link)).await;
    let codes = codes.ok_or_else(|| link.lost("has not confirmed the end of a subscription"))??;
    host().within(TURN, link.close()).await;
    match codes.into_iter().find(|code| *code >= FAILURE) {
        Some(code) => Err(Broken::Refused(format!("{} keeps a subscription ({})", link.server, reason(code)))),
        None => Ok(()),
    }
}

async fn confirmation(link: &mut Link) -> Result<Vec<u8>, Broken> {
    loop {
        match link.packet()? {
            Some(Incoming::Unsubscribed(codes)) => return Ok(codes),
            Some(_) => {}
            None => link.receive().await?,
        }
    }
}
