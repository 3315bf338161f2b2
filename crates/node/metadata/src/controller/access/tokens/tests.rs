use super::{NewToken, TokenChange, TokenEnd, change, create};
use crate::acl::Principal;
use crate::controller::{Answer, Moment, Refusal, Sessions};
use crate::image::Image;
use crate::settings::config::TokensConfig;
use ottla_host::{Chance, Monotonic, WallClock};
use ottla_messages::records::metadata::{DelegationTokenRecord, FeatureLevelRecord, MetadataRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::sasl::token::{TokenHmac, TokenKey};
use std::sync::atomic::{AtomicU8, Ordering};

/// Counts instead of drawing.
struct Count(AtomicU8);

impl Chance for Count {
    fn fill(&self, _: &'static str, bytes: &mut [u8]) {
        bytes.fill(self.0.fetch_add(1, Ordering::Relaxed));
    }
}

struct World {
    config: TokensConfig,
    image: Image,
    chance: Count,
}

impl World {
    /// Tokens live for 1,000 ms and are renewed for 100.
    fn new() -> World {
        let config = TokensConfig { key: TokenKey::new("key"), lifetime_ms_max: 1_000, renewal_ms_max: 100 };
        let mut image = Image::default();
        let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 25 };
        image.apply(&[MetadataRecord::FeatureLevel(level)]).unwrap();
        World { config, image, chance: Count(AtomicU8::new(1)) }
    }

    fn create(&mut self, now: i64, lifetime_ms: i64) -> Result<DelegationTokenRecord<'static>, Refusal> {
        let renewers = vec![Principal::user("bob")];
        let (owner, requester) = (Principal::user("alice"), Principal::user("admin"));
        let wanted = NewToken { owner, requester, renewers, lifetime_ms, now: WallClock(now) };
        let moment = Moment {
            budget: &|_| true,
            next_offset: 0,
            chance: &self.chance,
            now: Monotonic(0),
            sessions: &Sessions::default(),
            cluster_id: "",
            kraft_version: 0,
        };
        let decision = create(&self.config, &self.image, &wanted, moment)?;
        self.image.apply(&decision.records).unwrap();
        let Answer::Token(token) = decision.answer else { panic!("a token is answered") };
        Ok(*token)
    }

    /// Changes the token `id` as `user`; its new end, or the code of the refusal.
    fn change(&mut self, (id, user): (&str, &str), end: TokenEnd, now: i64) -> Result<i64, ErrorCode> {
        let hmac = self.config.key.as_ref().unwrap().sign(id);
        let change_it = TokenChange { hmac, requester: Principal::user(user), end, now: WallClock(now) };
        let decision = change(&self.config, &self.image, &change_it).map_err(|refusal| refusal.code)?;
        self.image.apply(&decision.records).unwrap();
        let Answer::TokenEnd(end) = decision.answer else { panic!("a time is answered") };
        Ok(end)
    }
}

#[test]
fn token_is_renewed_by_owner_and_renewers_up_to_its_longest_life() {
    let mut world = World::new();
    let token = world.create(5_000, -1).unwrap();
    assert_eq!((&*token.owner, &*token.requester, &*token.renewers[0]), ("User:alice", "User:admin", "User:bob"));
    assert_eq!((token.issue_timestamp, token.expiration_timestamp, token.max_timestamp), (5_000, 5_100, 6_000));
    let id = &token.token_id;
    assert_eq!(world.change((id, "alice"), TokenEnd::Renewed(-1), 5_050), Ok(5_150));
    assert_eq!(world.change((id, "bob"), TokenEnd::Renewed(20), 5_060), Ok(5_080));
    assert_eq!(
        world.change((id, "admin"), TokenEnd::Renewed(-1), 5_060),
        Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH)
    );
    assert_eq!(world.change((id, "bob"), TokenEnd::After(5_000), 5_060), Ok(6_000));
    assert_eq!(world.change((id, "bob"), TokenEnd::Renewed(-1), 6_001), Err(ErrorCode::DELEGATION_TOKEN_EXPIRED));
    assert_eq!(world.change((id, "bob"), TokenEnd::After(-1), 6_001), Ok(6_001));
    assert_eq!(world.change((id, "bob"), TokenEnd::After(-1), 6_001), Err(ErrorCode::DELEGATION_TOKEN_NOT_FOUND));
}

#[test]
fn expired_tokens_are_removed_when_the_next_is_made() {
    let mut world = World::new();
    let (first, second) = (world.create(0, 10).unwrap(), world.create(0, -1).unwrap());
    assert_eq!(first.max_timestamp, 10);
    world.create(50, -1).unwrap();
    assert!(world.image.token(&first.token_id).is_none());
    assert!(world.image.token(&second.token_id).is_some());
}

#[test]
fn tokens_need_a_key_and_a_metadata_version_that_has_them() {
    let mut world = World::new();
    let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 13 };
    world.image.apply(&[MetadataRecord::FeatureLevel(level)]).unwrap();
    assert_eq!(world.create(0, 1).unwrap_err().code, ErrorCode::UNSUPPORTED_VERSION);
    world.config.key = None;
    assert_eq!(world.create(0, 1).unwrap_err().code, ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED);
}

#[test]
fn hmac_is_that_of_kafka_and_never_printed() {
    let hmac = TokenKey::new("key").unwrap().sign("id");
    // By `printf id | openssl dgst -sha512 -hmac key`.
    assert_eq!(hmac.reveal()[..8], [105, 32, 59, 34, 69, 178, 7, 198]);
    assert_eq!(format!("{hmac:?}"), "[hidden]");
    assert!(hmac == TokenHmac::new(hmac.reveal()));
}
