//! Random ids.

use ottla_host::Chance;
use ottla_wire::ids::Uuid;

/// An id for a cluster, directory or topic; never one that a command line would take for an option.
#[must_use]
pub fn random_uuid(chance: &dyn Chance) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        chance.fill("uuid", &mut bytes);
        let id = Uuid::from_chance(bytes);
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Chance, random_uuid};
    use std::sync::atomic::{AtomicU8, Ordering};

    #[test]
    fn random_ids_never_look_like_an_option() {
        struct Dashes(AtomicU8);
        impl Chance for Dashes {
            fn fill(&self, _: &'static str, bytes: &mut [u8]) {
                bytes.fill(if self.0.fetch_add(1, Ordering::Relaxed) == 0 { 0xfb } else { 1 });
            }
        }
        assert!(!random_uuid(&Dashes(AtomicU8::new(0))).to_string().starts_with('-'));
    }
}
