//! Keytabs of version 0x502, as `kadmin`, `ktutil` and `ktpass` write them.

use crate::kerberos::cipher::{Cipher, Key};
use crate::kerberos::principal::Principal;
use ottla_host::CollectTree;
use ottla_wire::Cursor;
use std::collections::BTreeSet;

const MAGIC: [u8; 2] = [5, 2];
/// Most principals that an error lists.
const LISTED_MAX: usize = 5;

/// The long-term keys of principals.
#[derive(Clone, Debug)]
pub struct Keytab(Vec<Entry>);

#[derive(Clone, Debug)]
struct Entry {
    principal: Principal,
    version: u32,
    /// Number of the encryption type.
    cipher: i64,
    /// None if that type is not supported, or the key has the wrong length.
    key: Option<Key>,
}

impl Keytab {
    /// Reads a keytab. Returns None if the bytes are something else, or truncated.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Keytab> {
        let mut cursor = Cursor::new(bytes.strip_prefix(&MAGIC)?);
        let mut entries = Vec::new();
        while cursor.remaining() > 0 {
            let size = cursor.i32().ok()?;
            let entry = cursor.take(usize::try_from(size.unsigned_abs()).ok()?, "entry").ok()?;
            match size {
                0 => break,
                // A negative size marks the place of a removed entry.
                ..0 => {}
                1.. => entries.push(Entry::read(&mut Cursor::new(entry))?),
            }
        }
        Some(Keytab(entries))
    }

    /// Returns the principal of the keytab that a name stands for. A name without a realm is of `default_realm`, or of the
    /// keytab's first realm for it if there is no default. None stands for any principal.
    ///
    /// # Errors
    /// The keytab has no usable key for it. The text continues the keytab's name, and lists what is there.
    pub fn find(&self, name: Option<&Principal>, default_realm: Option<&str>) -> Result<Principal, String> {
        let wanted = |entry: &Entry| {
            let name = name.unwrap_or(&entry.principal);
            let realm =
                if name.realm.is_empty() { default_realm.unwrap_or(&entry.principal.realm) } else { &name.realm };
            Principal { parts: name.parts.clone(), realm: realm.to_owned() }
        };
        let own = || self.0.iter().filter(|entry| entry.principal.resembles(&wanted(entry)));
        if let Some(entry) = own().find(|entry| entry.key.is_some()) {
            return Ok(entry.principal.clone());
        }
        let name = name.map_or_else(|| "any principal".to_owned(), Principal::to_string);
        if own().any(|entry| Cipher::of_number(entry.cipher).is_some()) {
            return Err(format!("has an AES key of the wrong length for {name}: export the keytab again"));
        }
        if own().next().is_some() {
            let ciphers = listed(own().map(|entry| Cipher::name_of(entry.cipher)));
            return Err(format!(
                "has only keys of type {ciphers} for {name}, which are not supported: export AES keys"
            ));
        }
        Err(format!("has no key for {name}; it has {}", listed(self.0.iter().map(|entry| entry.principal.to_string()))))
    }

    /// Returns a principal's newest key of each of these types, leaving out those that an older version alone has.
    #[must_use]
    pub fn current(&self, principal: &Principal, ciphers: &[Cipher]) -> Vec<Key> {
        let Some(version) = self.usable(principal).map(|entry| entry.version).max() else { return Vec::new() };
        ciphers.iter().filter_map(|cipher| self.key(principal, *cipher, version)).cloned().collect()
    }

    pub(in crate::kerberos) fn names(&self, principal: &Principal) -> bool {
        self.of(principal).next().is_some()
    }

    pub(in crate::kerberos) fn key(&self, principal: &Principal, cipher: Cipher, version: u32) -> Option<&Key> {
        self.usable(principal).rfind(|entry| entry.cipher == cipher.number() && entry.version == version)?.key.as_ref()
    }

    pub(in crate::kerberos) fn newest(&self, principal: &Principal, cipher: Cipher) -> Option<&Key> {
        let entries = self.usable(principal).filter(|entry| entry.cipher == cipher.number());
        entries.max_by_key(|entry| entry.version)?.key.as_ref()
    }

    /// Returns the entries that have a key, so that a malformed entry hides no other one.
    fn usable<'a>(&'a self, principal: &Principal) -> impl DoubleEndedIterator<Item = &'a Entry> {
        self.of(principal).filter(|entry| entry.key.is_some())
    }

    fn of<'a>(&'a self, principal: &Principal) -> impl DoubleEndedIterator<Item = &'a Entry> {
        self.0.iter().filter(|entry| entry.principal.resembles(principal))
    }
}

impl Entry {
    fn read(cursor: &mut Cursor<'_>) -> Option<Entry> {
        let count = cursor.u16().ok()?;
        let mut text = || Some(String::from_utf8_lossy(counted(cursor)?).into_owned());
        let realm = text()?;
        let parts = (0..count).map(|_| text()).collect::<Option<_>>()?;
        cursor.take(8, "name type and timestamp").ok()?;
        let short_version = u32::from(cursor.i8().ok()?.cast_unsigned());
        let cipher = i64::from(cursor.i16().ok()?);
        let key = Key::new(cipher, counted(cursor)?);
        let version = cursor.u32().ok().filter(|version| *version != 0).unwrap_or(short_version);
        Some(Entry { principal: Principal { parts, realm }, version, cipher, key })
    }
}

fn counted<'a>(cursor: &mut Cursor<'a>) -> Option<&'a [u8]> {
    let length = cursor.u16().ok()?;
    cursor.take(length.into(), "bytes").ok()
}

fn listed(names: impl Iterator<Item = String>) -> String {
    let mut names: Vec<String> = names.collect_tree::<BTreeSet<_>>().into_iter().collect();
    if names.len() > LISTED_MAX {
        names.truncate(LISTED_MAX);
        names.push("…".to_owned());
    }
    if names.is_empty() { "no entries".to_owned() } else { names.join(", ") }
}
