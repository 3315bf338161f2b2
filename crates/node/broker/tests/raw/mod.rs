//! A small client for tests: sends frames and reads answers on a plain socket.

use ottla_messages::api::ApiKey;
use ottla_messages::frame::{Head, read_response};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use ottla_wire::{ApiVersion, Cursor, EncodeError, Encoder};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

// Unit tests reach into the broker's private parts, which a broker of the crate `ottla-testing` does not let them.
#[allow(dead_code, unreachable_pub, reason = "each test file uses a part of it")]
#[path = "../../../../testing/src/node.rs"]
mod node;
/// A broker in this process on a free port.
pub(crate) use node::Node as Fixture;

/// Sends a request of the API in the version, and gives the whole answer.
#[allow(unused_macros, reason = "each test file uses a part of it")]
macro_rules! call {
    ($client:expr, $api:ident $version:expr, $request:expr, $response:path) => {{
        let request = $request;
        $client.call(
            ApiKey::$api,
            $version,
            |out, version| request.encode(out, version),
            |body, version| <$response>::decode(body, version).expect("the answer is whole").into_owned(),
        )
    }};
}

/// A connection of a test.
pub(crate) struct Client(pub(crate) TcpStream);

impl Client {
    pub(crate) fn connect(address: SocketAddr) -> Client {
        let stream = TcpStream::connect(address).expect("the broker listens");
        stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout can be set");
        Client(stream)
    }

    /// Sends bytes as they are.
    pub(crate) fn send_raw(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).expect("the broker reads");
    }

    pub(crate) fn send(
        &mut self,
        key: ApiKey,
        version: i16,
        correlation_id: i32,
        body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
    ) {
        let bytes = frame(key, version, correlation_id, body);
        self.send_raw(&bytes);
    }

    /// The next answer's bytes, without the length; None when the broker has closed.
    pub(crate) fn receive(&mut self) -> Option<Vec<u8>> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length).ok()?;
        let mut answer = vec![0; i32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut answer).expect("the answer is whole");
        Some(answer)
    }

    /// Sends a request and decodes its answer.
    pub(crate) fn call<T>(
        &mut self,
        key: ApiKey,
        version: i16,
        body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
        decode: impl FnOnce(&mut Cursor<'_>, ApiVersion) -> T,
    ) -> T {
        self.send(key, version, 77, body);
        let answer = self.receive().expect("an answer");
        let (correlation, value) = open(&answer, key, version, decode);
        assert_eq!(correlation, 77);
        value
    }
}

pub(crate) fn frame(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
) -> Vec<u8> {
    let head = Head { api: key, version: ApiVersion(version), correlation_id, client_id: Some("test".into()) };
    let mut out = Encoder::new();
    head.write(&mut out, body).expect("a request can be written");
    out.into_parts().0
}

/// The correlation id and the body of an answer.
pub(crate) fn open<T>(
    answer: &[u8],
    key: ApiKey,
    version: i16,
    decode: impl FnOnce(&mut Cursor<'_>, ApiVersion) -> T,
) -> (i32, T) {
    let version = ApiVersion(version);
    let (correlation_id, mut cursor) = read_response(answer, key, version).expect("a header");
    let value = decode(&mut cursor, version);
    cursor.finish("answer").expect("nothing follows the answer");
    (correlation_id, value)
}

/// Sets a value, or takes it away; gives code and text.
#[allow(dead_code, reason = "each test file uses a part of it")]
pub(crate) fn alter(
    client: &mut Client,
    (kind, resource): (i8, &str),
    name: &str,
    value: Option<&str>,
) -> (i16, String) {
    let config = AlterableConfig {
        name: name.to_owned().into(),
        config_operation: i8::from(value.is_none()),
        value: value.map(|value| value.to_owned().into()),
    };
    let resource =
        AlterConfigsResource { resource_type: kind, resource_name: resource.to_owned().into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let answer = call!(client, IncrementalAlterConfigs 1, request, IncrementalAlterConfigsResponse);
    let first = &answer.responses[0];
    (first.error_code, first.error_message.as_deref().unwrap_or_default().to_owned())
}
