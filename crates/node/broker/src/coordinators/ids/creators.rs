//! Who has created state lately, within fixed bounds.

use std::collections::BTreeMap;
use std::net::IpAddr;

const PRINCIPALS_MAX: usize = 64;
/// Applications of one principal.
const APPLICATIONS_MAX: usize = 16;
const NAME_CHARS_MAX: usize = 100;

/// The sender of a request.
#[derive(Clone, Copy)]
pub(crate) struct IdCreator<'a> {
    pub(crate) principal: &'a str,
    pub(crate) client_id: &'a str,
    pub(crate) address: IpAddr,
}

/// Bytes by principal and application. In a full map, a new name replaces the smallest one.
#[derive(Default)]
pub(super) struct CreatorLedger(BTreeMap<String, PrincipalBytes>);

#[derive(Default)]
struct PrincipalBytes {
    bytes: usize,
    applications: BTreeMap<String, ApplicationBytes>,
}

#[derive(Default)]
struct ApplicationBytes {
    bytes: usize,
    /// The client id and the address of its latest request.
    example: String,
}

impl CreatorLedger {
    pub(super) fn add(&mut self, creator: IdCreator<'_>, bytes: usize) {
        let principal = entry(&mut self.0, creator.principal.to_owned(), PRINCIPALS_MAX, |it| it.bytes);
        principal.bytes += bytes;
        let name = application_of(creator.client_id);
        let application = entry(&mut principal.applications, name, APPLICATIONS_MAX, |it| it.bytes);
        application.bytes += bytes;
        application.example = format!("\"{:.NAME_CHARS_MAX$}\" at {}", creator.client_id, creator.address);
    }

    /// Returns whether the creator's principal has at least `bytes_min`, and half as much as the largest one.
    /// If one application has most of the principal's bytes, then the applications below `bytes_min` are not to blame.
    pub(super) fn blames(&self, creator: IdCreator<'_>, bytes_min: usize) -> bool {
        let Some(own) = self.0.get(creator.principal) else { return false };
        let is_large = own.bytes >= bytes_min && self.0.values().all(|other| own.bytes >= other.bytes / 2);
        let has_majority = |application: &ApplicationBytes| application.bytes > own.bytes / 2;
        let application = own.applications.get(&application_of(creator.client_id));
        is_large
            && (application.is_some_and(|it| it.bytes >= bytes_min) || !own.applications.values().any(has_majority))
    }

    /// Describes the largest application of the largest principal.
    pub(super) fn largest(&self) -> Option<String> {
        let (name, principal) = self.0.iter().max_by_key(|(_, principal)| principal.bytes)?;
        let application = principal.applications.values().max_by_key(|application| application.bytes)?;
        Some(format!("{name}, such as the client {}", application.example))
    }

    /// Halves all counts, so that a repaired application is forgotten.
    pub(super) fn decay(&mut self) {
        for principal in self.0.values_mut() {
            principal.bytes /= 2;
            principal.applications.values_mut().for_each(|application| application.bytes /= 2);
        }
    }
}

/// Returns the words of a client id that are no numbers and no parts of a UUID. The instances of an application share them.
fn application_of(client_id: &str) -> String {
    let words = client_id.split(|sign: char| !sign.is_alphanumeric());
    let kept = words.filter(|word| !word.chars().all(|sign| sign.is_ascii_hexdigit()));
    kept.flat_map(str::chars).filter(|sign| !sign.is_ascii_digit()).take(NAME_CHARS_MAX).collect()
}

fn entry<T: Default>(map: &mut BTreeMap<String, T>, name: String, max: usize, bytes: fn(&T) -> usize) -> &mut T {
    if map.len() >= max
        && !map.contains_key(&name)
        && let Some(smallest) = map.iter().min_by_key(|(_, value)| bytes(value)).map(|(name, _)| name.clone())
    {
        map.remove(&smallest);
    }
    map.entry(name).or_default()
}

#[cfg(test)]
mod tests {
    use super::{APPLICATIONS_MAX, CreatorLedger, IdCreator};

    fn creator<'a>(principal: &'a str, client_id: &'a str) -> IdCreator<'a> {
        IdCreator { principal, client_id, address: [10, 0, 0, 1].into() }
    }

    #[test]
    fn numbered_clients_are_one_application_and_spare_the_others_of_their_principal() {
        let mut ledger = CreatorLedger::default();
        (0..500).for_each(|number| ledger.add(creator("User:ann", &format!("job-{number:x}")), 1));
        ledger.add(creator("User:ann", "shop"), 20);
        assert_eq!(
            ["job-77777", "shop", "new"].map(|id| ledger.blames(creator("User:ann", id), 100)),
            [true, false, false]
        );
        assert_eq!(ledger.largest().unwrap(), "User:ann, such as the client \"job-1f3\" at 10.0.0.1");
        (0..3).for_each(|_| ledger.decay());
        assert!(!ledger.blames(creator("User:ann", "job-1"), 100));
    }

    #[test]
    fn principal_that_invents_its_client_ids_is_blamed_as_a_whole() {
        let mut ledger = CreatorLedger::default();
        (1..90).for_each(|length| ledger.add(creator("User:ann", &"x".repeat(length)), 10));
        ledger.add(creator("User:bob", "new"), 200);
        assert_eq!(["User:ann", "User:bob"].map(|name| ledger.blames(creator(name, "new"), 100)), [true, false]);
        assert_eq!(ledger.0["User:ann"].applications.len(), APPLICATIONS_MAX);
    }
}
