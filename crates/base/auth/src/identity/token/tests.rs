use super::super::keys::KeySet;
use super::{Expected, Signature, check};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_host::WallClock;

const CLAIMS: &str = r#"{"iss":"https://id.example","aud":["kafka","other"],"sub":"alice","iat":1000,"exp":1100}"#;

/// An identity provider with one key.
struct Provider {
    key: EcdsaKeyPair,
    chance: SystemRandom,
}

impl Provider {
    fn new() -> Provider {
        let chance = SystemRandom::new();
        let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &chance).unwrap();
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, document.as_ref()).unwrap();
        Provider { key, chance }
    }

    fn keys(&self) -> KeySet {
        let point = self.key.public_key().as_ref();
        let (x, y) = (encoded(&point[1..33]), encoded(&point[33..]));
        let curve = format!(r#"{{"kty":"EC","kid":"1","use":"sig","crv":"P-256","x":"{x}","y":"{y}"}}"#);
        KeySet::parse(format!(r#"{{"keys":[{{"kty":"oct","k":"AA"}},{curve}]}}"#).as_bytes()).unwrap()
    }

    fn sign(&self, header: &str, claims: &str) -> String {
        let signed = format!("{}.{}", encoded(header.as_bytes()), encoded(claims.as_bytes()));
        let signature = self.key.sign(&self.chance, signed.as_bytes()).unwrap();
        format!("{signed}.{}", encoded(signature.as_ref()))
    }
}

fn encoded(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn expected() -> Expected {
    Expected {
        signature: Signature::Needed,
        audiences: vec!["kafka".to_owned()],
        issuer: Some("https://id.example".to_owned()),
        skew_ms: 30_000,
        subject: "sub".to_owned(),
    }
}

fn user(token: &str, keys: &KeySet, expected: &Expected, now_s: i64) -> Result<String, String> {
    check(token, keys, expected, WallClock(now_s * 1000)).map(|bearer| bearer.user)
}

#[test]
fn verify_alone_ignores_the_begin_of_a_token_but_not_its_end() {
    let provider = Provider::new();
    let token = provider.sign(r#"{"alg":"ES256"}"#, &CLAIMS.replace(r#""iat":1000"#, r#""nbf":1099"#));
    let is_valid = |now_ms| super::verify(&token, &provider.keys(), &expected(), WallClock(now_ms)).is_ok();
    assert_eq!([is_valid(1_000_000), is_valid(1_130_000)], [true, false]);
}

#[test]
fn signed_token_names_its_user_until_it_expires() {
    let provider = Provider::new();
    let (token, keys) = (provider.sign(r#"{"alg":"ES256","kid":"1"}"#, CLAIMS), provider.keys());
    let bearer = check(&token, &keys, &expected(), WallClock(1_050_000)).unwrap();
    assert_eq!((bearer.user.as_str(), bearer.expires_ms), ("alice", 1_100_000));
    assert!(user(&token, &keys, &expected(), 1_129).is_ok(), "clocks may be apart");
    assert_eq!(
        user(&token, &keys, &expected(), 1_130).unwrap_err(),
        "claim exp: expected a time after 1130, found 1100"
    );
    let by_client = Expected { subject: "iss".to_owned(), ..expected() };
    assert_eq!(user(&token, &keys, &by_client, 1_050).as_deref(), Ok("https://id.example"));
}

#[test]
fn tokens_of_others_and_for_others_do_not_count() {
    let (provider, other) = (Provider::new(), Provider::new());
    let keys = provider.keys();
    let header = r#"{"alg":"ES256","kid":"1"}"#;
    let genuine = provider.sign(header, CLAIMS);
    let (signed, signature) = genuine.rsplit_once('.').unwrap();
    let changed =
        format!("{}.{}.{signature}", encoded(header.as_bytes()), encoded(CLAIMS.replace("alice", "admin").as_bytes()));
    let with = |from: &str, to: &str| provider.sign(header, &CLAIMS.replace(from, to));
    for (token, reason) in [
        (other.sign(header, CLAIMS), "signature is wrong"),
        (changed, "signature is wrong"),
        (format!("{signed}."), "signature is wrong"),
        (provider.sign(r#"{"alg":"none"}"#, CLAIMS), "not accepted"),
        (provider.sign(r#"{"alg":"HS256"}"#, CLAIMS), "not accepted"),
        (provider.sign(r#"{"alg":"RS256","kid":"1"}"#, CLAIMS), "signature is wrong"),
        (provider.sign(r#"{"alg":"ES256","kid":"2"}"#, CLAIMS), "no key"),
        (provider.sign(r#"{"alg":"ES256","crit":["b64"]}"#, CLAIMS), "extensions"),
        (with("id.example", "id.evil"), r#"claim iss: expected "https://id.example", found "https://id.evil""#),
        (with("kafka", "shop"), r#"claim aud: expected one of ["kafka"], found ["shop","other"]"#),
        (with("alice", " "), r#"claim sub: expected a user name, found " ""#),
        (with(r#""exp":1100"#, r#""nbf":2000,"exp":3000"#), "claim nbf: expected a time before 1050, found 2000"),
        (with(r#","exp":1100"#, ""), "claim exp: expected a time, found nothing"),
        (with(r#""iat":1000,"#, ""), "claim iat: expected a time, found nothing"),
        (with("1100", r#""soon""#), r#"claim exp: expected a time, found "soon""#),
        ("a.b".to_owned(), "three parts"),
        ("!.!.!".to_owned(), "no base64"),
    ] {
        let refusal = user(&token, &keys, &expected(), 1_050).expect_err(reason);
        assert!(refusal.contains(reason), "{refusal}, not {reason}");
    }
}

#[test]
fn rsa_signature_of_the_specification_is_right() {
    // The example of RFC 7515, A.2.
    let n = "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMs\
             D1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdV\
             MTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ";
    let signature = "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CUAr7t1d\
                     nZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwu\
                     sC-eOkHWEsqtFZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_IoypGlUPQGe77Rw";
    let signed = "eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ";
    let keys = KeySet::parse(format!(r#"{{"keys":[{{"kty":"RSA","n":"{n}","e":"AQAB"}}]}}"#).as_bytes()).unwrap();
    let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap();
    assert_eq!(keys.verify(("RS256", None), signed.as_bytes(), &signature), Ok(()));
    assert!(keys.verify(("RS256", None), b"other", &signature).is_err());
}

#[test]
fn eddsa_signature_of_the_specification_is_right() {
    // The example of RFC 8037, A.4.
    let keys = br#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
    let signature = "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg";
    let signed = b"eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
    let (keys, signature) = (KeySet::parse(keys).unwrap(), BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap());
    assert_eq!(keys.verify(("EdDSA", None), signed, &signature), Ok(()));
    assert!(keys.verify(("EdDSA", None), b"other", &signature).is_err());
    assert!(keys.verify(("ES256", None), signed, &signature).is_err());
}

#[test]
fn es512_signature_of_openssl_is_right_though_a_coordinate_lacks_its_zero() {
    let x = "TXQ5P1GGvzTZiquPOwD1bS7XsUP50l1Dc3IbJ6M-z-Wkh0fBTvprlhuxdMTvmtV4AyP6L6w-T0TMVQTNou7Sm7k";
    let y = "AUse8U5dzDSjV70x0SfvRUmw2L8D38Q-u1pa_yNq7MWq0ngemk4pFiPsDGxZXid4SNN_oxhIwxKo50cIJmsKa0Lg";
    let signature = "AY0AtojgZ3cmoHePJckkbvSpORsg5tUJt80uKmsgOviPh85ZbZnPtFbie7Zw6wsel85s1f33aYConOK8MHNH87Fy\
                     AUvn1cnZjPN1pIWbwY6PjUPjlyQeN4_NuCFp3G8IhUlHYRIY_GJtUgSkJnQgiQ6RLjAlWTLjZfFK9S0C0G3c6UpC";
    let keys = format!(r#"{{"keys":[{{"kty":"EC","crv":"P-521","x":"{x}","y":"{y}"}}]}}"#);
    let (keys, signature) =
        (KeySet::parse(keys.as_bytes()).unwrap(), BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap());
    assert_eq!(keys.verify(("ES512", None), b"signed", &signature), Ok(()));
    assert!(keys.verify(("ES512", None), b"other", &signature).is_err());
}

#[test]
fn unsigned_tokens_count_only_where_they_are_expected() {
    let token = format!("{}.{}.", encoded(br#"{"alg":"none"}"#), encoded(br#"{"sub":"alice","exp":1100}"#));
    let unsecured = Expected { signature: Signature::Absent, audiences: Vec::new(), issuer: None, ..expected() };
    assert_eq!(user(&token, &KeySet::default(), &unsecured, 1_050).as_deref(), Ok("alice"));
    assert!(user(&token, &KeySet::default(), &expected(), 1_050).is_err());
    assert!(user(&Provider::new().sign(r#"{"alg":"ES256"}"#, CLAIMS), &KeySet::default(), &unsecured, 1_050).is_err());
}

#[test]
fn damaged_tokens_and_key_sets_never_count_and_never_end_the_broker() {
    let provider = Provider::new();
    let (token, keys) = (provider.sign(r#"{"alg":"ES256","kid":"1"}"#, CLAIMS), provider.keys());
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as usize
    };
    for _ in 0..2_000 {
        let mut bytes = token.clone().into_bytes();
        for _ in 0..=next() % 3 {
            let (at, with) = (next() % bytes.len(), b"AZaz09-_.=+\0{"[next() % 13]);
            match next() % 3 {
                0 => bytes[at] = with,
                1 => bytes.insert(at, with),
                _ => drop(bytes.drain(at..)),
            }
            bytes.push(b'A');
        }
        let damaged = String::from_utf8(bytes).unwrap();
        assert!(damaged == token || user(&damaged, &keys, &expected(), 1050).is_err(), "{damaged}");
        let _ = (super::key_id(&damaged), KeySet::parse(damaged.as_bytes()));
    }
}
