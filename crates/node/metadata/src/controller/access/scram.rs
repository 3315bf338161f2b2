//! SCRAM credentials of users: set and deleted, one change a user in each command (KIP-554).

use ottla_messages::records::metadata::{MetadataRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::sasl::scram::{Credential, ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};

use crate::controller::{Answer, Decision, Refusal, Repeated, Repeats};
use crate::image::Image;

/// What shall become of a user's credential.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CredentialChange {
    /// Name of the user.
    pub user: String,
    /// Which of the user's credentials; None if the request has an unknown number.
    pub mechanism: Option<ScramMechanism>,
    /// The new credential; None to delete the present one.
    pub credential: Option<Credential>,
}

/// The record of a credential.
#[must_use]
pub fn credential_record(user: &str, mechanism: ScramMechanism, credential: Credential) -> MetadataRecord<'static> {
    MetadataRecord::UserScramCredential(UserScramCredentialRecord {
        name: user.to_owned().into(),
        mechanism: mechanism.number(),
        salt: credential.salt.into(),
        stored_key: credential.stored_key.into(),
        server_key: credential.server_key.into(),
        iterations: credential.iterations,
    })
}

pub(in crate::controller) fn alter(image: &Image, changes: &[CredentialChange]) -> Decision {
    let mut repeats = Repeats::of(changes.iter().map(|change| &change.user));
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    for change in changes {
        let outcome = match repeats.first(&&change.user) {
            None => continue,
            Some(Repeated::Yes) => Err(Refusal::new(
                ErrorCode::DUPLICATE_RESOURCE,
                "A user credential cannot be altered twice in the same request",
            )),
            Some(Repeated::No) => decide(image, change).map(|record| records.push(record)),
        };
        outcomes.push((change.user.clone(), outcome));
    }
    Decision { records, answer: Answer::Users(outcomes) }
}

fn decide(image: &Image, change: &CredentialChange) -> Result<MetadataRecord<'static>, Refusal> {
    let refuse = |code, text: &str| Err(Refusal::new(code, text));
    if !image.metadata_version().has_scram() {
        return refuse(ErrorCode::UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM");
    }
    if change.user.is_empty() {
        return refuse(ErrorCode::UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    }
    let Some(mechanism) = change.mechanism else {
        return refuse(ErrorCode::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    };
    match &change.credential {
        Some(credential) if credential.iterations < ITERATIONS_MIN => {
            refuse(ErrorCode::UNACCEPTABLE_CREDENTIAL, "Too few iterations")
        }
        Some(credential) if credential.iterations > ITERATIONS_MAX => {
            refuse(ErrorCode::UNACCEPTABLE_CREDENTIAL, "Too many iterations")
        }
        Some(credential) => Ok(credential_record(&change.user, mechanism, credential.clone())),
        None if image.scram_credential(mechanism, &change.user).is_none() => {
            refuse(ErrorCode::RESOURCE_NOT_FOUND, "Attempt to delete a user credential that does not exist")
        }
        None => Ok(MetadataRecord::RemoveUserScramCredential(RemoveUserScramCredentialRecord {
            name: change.user.clone().into(),
            mechanism: mechanism.number(),
        })),
    }
}

#[cfg(test)]
mod tests {
    use super::{CredentialChange, alter};
    use crate::controller::Answer;
    use crate::image::Image;
    use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord};
    use ottla_wire::sasl::Secret;
    use ottla_wire::sasl::scram::{Credential, ScramMechanism};

    fn at_level(level: i16) -> Image {
        let mut image = Image::default();
        let record = FeatureLevelRecord { name: "metadata.version".into(), feature_level: level };
        image.apply(&[MetadataRecord::FeatureLevel(record)]).expect("a level can be set");
        image
    }

    fn set(user: &str, iterations: i32) -> CredentialChange {
        let mechanism = ScramMechanism::Sha256;
        let mut credential = Credential::of_password(mechanism, &Secret::new("p"), b"salt", 1);
        credential.iterations = iterations;
        CredentialChange { user: user.to_owned(), mechanism: Some(mechanism), credential: Some(credential) }
    }

    fn delete(user: &str) -> CredentialChange {
        CredentialChange { credential: None, ..set(user, 4096) }
    }

    /// Carries the changes out and returns a line a user.
    fn altered(image: &mut Image, changes: &[CredentialChange]) -> String {
        let decision = alter(image, changes);
        image.apply(&decision.records).expect("records fit");
        let Answer::Users(outcomes) = decision.answer else { panic!("users are answered") };
        let line = |(user, outcome): &(String, Result<(), crate::controller::Refusal>)| {
            let told = outcome.as_ref().map_or_else(|refusal| refusal.to_string(), |()| "done".to_owned());
            format!("{user}: {told}\n")
        };
        outcomes.iter().map(line).collect()
    }

    #[test]
    fn credential_that_was_set_can_be_read_and_deleted() {
        let mut image = at_level(25);
        assert_eq!(altered(&mut image, &[set("a", 4096), set("b", 16_384)]), "a: done\nb: done\n");
        assert_eq!(image.scram_credential(ScramMechanism::Sha256, "a"), set("a", 4096).credential);
        assert_eq!(image.scram_credential(ScramMechanism::Sha512, "a"), None);
        assert_eq!(altered(&mut image, &[delete("a")]), "a: done\n");
        assert_eq!(image.scram_credential(ScramMechanism::Sha256, "a"), None);
    }

    #[test]
    fn wrong_changes_are_refused_in_kafka_s_words() {
        let mut image = at_level(25);
        let unknown = CredentialChange { mechanism: None, ..set("d", 4096) };
        let changes =
            [set("a", 4095), set("b", 16_385), set("", 4096), unknown, delete("e"), set("f", 4096), delete("f")];
        assert_eq!(
            altered(&mut image, &changes),
            "a: UNACCEPTABLE_CREDENTIAL: Too few iterations\n\
             b: UNACCEPTABLE_CREDENTIAL: Too many iterations\n\
             : UNACCEPTABLE_CREDENTIAL: Username must not be empty\n\
             d: UNSUPPORTED_SASL_MECHANISM: Unknown SCRAM mechanism\n\
             e: RESOURCE_NOT_FOUND: Attempt to delete a user credential that does not exist\n\
             f: DUPLICATE_RESOURCE: A user credential cannot be altered twice in the same request\n"
        );
        assert_eq!(image.scram_credentials().count(), 0);
        let told = altered(&mut at_level(10), &[set("a", 4096)]);
        assert_eq!(told, "a: UNSUPPORTED_VERSION: The current metadata.version does not support SCRAM\n");
    }
}
