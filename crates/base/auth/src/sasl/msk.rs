//! The IAM login of Amazon MSK: a presigned request for the action `kafka-cluster:Connect`, in one of two wrappings.

use crate::aws::{Keys, Scope};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_host::WallClock;
use ottla_net::http::escape;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The version of the messages of `AWS_MSK_IAM`.
const VERSION: &str = "2020_10_22";
const USER_AGENT: &str = "ottla";
/// The SHA-256 of an empty body.
const EMPTY_BODY: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// Who signs, where and when.
pub struct Signer<'a> {
    /// The keys of the IAM user or role.
    pub keys: &'a Keys,
    /// The region of the cluster.
    pub region: &'a str,
    /// The signature holds for 15 minutes from this time.
    pub now: WallClock,
}

impl Signer<'_> {
    /// Returns the only message of `AWS_MSK_IAM`, which holds for the broker of this host name.
    #[must_use]
    pub fn payload(&self, broker: &str) -> Vec<u8> {
        let mut fields = self.presigned(broker);
        fields.extend(
            [("version", VERSION), ("host", broker), ("user-agent", USER_AGENT)]
                .map(|(name, value)| (name, value.into())),
        );
        let fields: Map<String, Value> =
            fields.into_iter().map(|(name, value)| (name.to_lowercase(), value.into())).collect();
        Value::Object(fields).to_string().into_bytes()
    }

    /// Returns the token for OAUTHBEARER, which holds for all brokers of the region.
    #[must_use]
    pub fn token(&self) -> String {
        let host = format!("kafka.{}.amazonaws.com", self.region);
        BASE64_URL_SAFE_NO_PAD
            .encode(format!("https://{host}?{}&User-Agent={USER_AGENT}", query(&self.presigned(&host))))
    }

    fn presigned(&self, host: &str) -> BTreeMap<&'static str, String> {
        let scope = Scope { now: self.now, region: self.region, service: "kafka-cluster" };
        let mut parameters = BTreeMap::from([
            ("Action", "kafka-cluster:Connect".to_owned()),
            ("X-Amz-Algorithm", "AWS4-HMAC-SHA256".to_owned()),
            ("X-Amz-Credential", scope.credential(self.keys)),
            ("X-Amz-Date", scope.timestamp()),
            ("X-Amz-Expires", "900".to_owned()),
            ("X-Amz-SignedHeaders", "host".to_owned()),
        ]);
        parameters.extend(self.keys.token.clone().map(|token| ("X-Amz-Security-Token", token)));
        let request = format!("GET\n/\n{}\nhost:{host}\n\nhost\n{EMPTY_BODY}", query(&parameters));
        parameters.insert("X-Amz-Signature", scope.signature(self.keys, &request));
        parameters
    }
}

fn query(parameters: &BTreeMap<&str, String>) -> String {
    parameters.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect::<Vec<_>>().join("&")
}

/// Returns whether this is a broker's consent to a payload.
#[must_use]
pub fn is_consent(response: &[u8]) -> bool {
    serde_json::from_slice::<Value>(response).is_ok_and(|fields| fields["version"] == VERSION)
}

/// Returns the region in a host name such as `boot-x.c1.kafka-serverless.eu-west-1.amazonaws.com`.
#[must_use]
pub fn region_of(broker: &str) -> Option<&str> {
    let mut domains = [".amazonaws.com", ".amazonaws.com.cn", ".api.aws", ".on.aws"].into_iter();
    let mut labels = domains.find_map(|domain| broker.trim_end_matches('.').strip_suffix(domain))?.rsplit('.');
    labels.find(|label| label.matches('-').count() >= 2 && label.ends_with(|last: char| last.is_ascii_digit()))
}

/// The expected values are the output of Amazon's `aws-msk-iam-auth` 2.3.5 for the same keys and time.
#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const BROKER: &str = "boot-x.c1.kafka-serverless.eu-west-1.amazonaws.com";

    fn signed<T>(token: Option<&str>, sign: impl Fn(&Signer<'_>) -> T) -> T {
        let keys = Keys { id: "EXAMPLEID".into(), secret: "example/secret".into(), token: token.map(str::to_owned) };
        let now = WallClock("2026-12-29T13:57:31Z".parse::<jiff::Timestamp>().unwrap().as_millisecond());
        sign(&Signer { keys: &keys, region: "eu-west-1", now })
    }

    #[test]
    fn payload_equals_that_of_amazons_library() {
        let payload = signed(Some("a+b/c=~_-."), |signer| signer.payload(BROKER));
        let expected = json!({
            "version": "2020_10_22", "host": BROKER, "user-agent": "ottla", "action": "kafka-cluster:Connect",
            "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": "20261229T135731Z", "x-amz-expires": "900",
            "x-amz-credential": "EXAMPLEID/20261229/eu-west-1/kafka-cluster/aws4_request",
            "x-amz-security-token": "a+b/c=~_-.", "x-amz-signedheaders": "host",
            "x-amz-signature": "44081bac097b53308b8d78c7ed6fa709f25e0ae8efd99442fc72b9fa42e7f2a5",
        });
        assert_eq!(serde_json::from_slice::<Value>(&payload).unwrap(), expected);
    }

    #[test]
    fn token_has_the_signature_of_amazons_library() {
        let url =
            String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(signed(None, |signer| signer.token())).unwrap()).unwrap();
        assert!(url.starts_with("https://kafka.eu-west-1.amazonaws.com?Action=kafka-cluster%3AConnect&"), "{url}");
        assert!(url.contains("&X-Amz-Signature=21436c5ac2c2bd32c98661bb7442753639ede7df42e3c764c0c28f8a53163411&"));
    }

    #[test]
    fn region_is_read_only_from_amazons_names() {
        let names = [BROKER, "b-1.my-shop-2.c2.kafka.cn-north-1.amazonaws.com.cn", "kafka.eu-west-1.example"];
        assert_eq!(names.map(region_of), [Some("eu-west-1"), Some("cn-north-1"), None]);
    }
}
