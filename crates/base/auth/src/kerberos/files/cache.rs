//! Ticket caches of type `FILE`, in the versions 3 and 4 that `kinit` writes.

use crate::kerberos::cipher::Key;
use crate::kerberos::messages::Ticket;
use crate::kerberos::principal::Principal;
use ottla_wire::Cursor;

/// The tickets of one user.
#[derive(Clone, Debug)]
pub struct Cache {
    /// The user.
    pub principal: Principal,
    /// The tickets whose session keys are supported.
    pub tickets: Vec<Ticket>,
}

impl Cache {
    /// Reads a cache. Returns None if the bytes are something else.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Cache> {
        let mut cursor = Cursor::new(bytes.strip_prefix(&[5])?);
        let version = cursor.i8().ok().filter(|version| matches!(version, 3 | 4))?;
        let is_old = version == 3;
        if !is_old {
            let length = cursor.u16().ok()?;
            cursor.take(length.into(), "header").ok()?;
        }
        let principal = read_principal(&mut cursor)?;
        // Another program may be appending a ticket, so an incomplete entry is the end.
        let tickets = std::iter::from_fn(|| read_entry(&mut cursor, is_old)).flatten().collect();
        Some(Cache { principal, tickets })
    }

    /// Returns the user's ticket-granting ticket that ends last.
    #[must_use]
    pub fn granting(&self) -> Option<&Ticket> {
        let server = Principal::ticket_granting(&self.principal.realm, &self.principal.realm);
        let own =
            self.tickets.iter().filter(|ticket| ticket.client == self.principal && ticket.server.resembles(&server));
        own.max_by_key(|ticket| ticket.end_s)
    }
}

/// Reads an entry. The inner value is None for a setting of the cache, and for a ticket with an unsupported session key.
fn read_entry(cursor: &mut Cursor<'_>, is_old: bool) -> Option<Option<Ticket>> {
    let client = read_principal(cursor)?;
    let server = read_principal(cursor)?;
    let cipher = cursor.i16().ok()?;
    if is_old {
        cursor.take(2, "repeated key type").ok()?;
    }
    let key = Key::new(cipher.into(), counted(cursor)?);
    let mut time = || cursor.u32().ok().map(i64::from);
    let authenticated_s = time()?;
    let start_s = time()?.max(authenticated_s);
    let end_s = time()?;
    let renew_until_s = time()?;
    cursor.take(5, "kind and flags").ok()?;
    for _ in ["addresses", "authorization data"] {
        for _ in 0..cursor.u32().ok()? {
            cursor.u16().ok()?;
            counted(cursor)?;
        }
    }
    let encoded = counted(cursor)?.to_vec();
    counted(cursor)?;
    Some(key.map(|key| Ticket { client, server, start_s, end_s, renew_until_s, key, encoded }))
}

fn read_principal(cursor: &mut Cursor<'_>) -> Option<Principal> {
    cursor.take(4, "name type").ok()?;
    let count = cursor.u32().ok()?;
    let mut text = || Some(String::from_utf8_lossy(counted(cursor)?).into_owned());
    let realm = text()?;
    Some(Principal { parts: (0..count).map(|_| text()).collect::<Option<_>>()?, realm })
}

fn counted<'a>(cursor: &mut Cursor<'a>) -> Option<&'a [u8]> {
    let length = cursor.u32().ok()?;
    cursor.take(usize::try_from(length).ok()?, "bytes").ok()
}
