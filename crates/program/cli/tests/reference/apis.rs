//! The APIs that a broker announces, and the routes of the REST proxy.

use crate::page::{keep_file, keep_part};
use ottla_messages::api::ApiKey;
use ottla_testing::Node;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

/// ApiVersions in version 0, with its size, the correlation id 0 and no client id.
const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff];
/// The bytes of correlation id, error code and count before the first API of the response.
const RESPONSE_HEAD: usize = 10;

/// Returns the range of versions of each API that a listener announces.
fn announced(address: SocketAddr) -> BTreeMap<i16, String> {
    let mut stream = TcpStream::connect(address).expect("the listener is open");
    stream.write_all(&REQUEST).expect("the request is sent");
    let mut size = [0; 4];
    stream.read_exact(&mut size).expect("the response has a size");
    let mut response = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut response).expect("the response is complete");
    let numbers: Vec<i16> = response[RESPONSE_HEAD..].as_chunks().0.iter().copied().map(i16::from_be_bytes).collect();
    numbers.as_chunks().0.iter().map(|[key, min, max]| (*key, format!("{min}-{max}"))).collect()
}

#[test]
fn apis_are_those_that_the_broker_announces() {
    let node = Node::start(&[]);
    let addresses = node.broker.as_ref().expect("the broker runs").addresses();
    let controller = announced(addresses[1].1);
    let mut text = "| key | API | versions | also on the controller's listener |\n|---|---|---|---|\n".to_owned();
    for (key, versions) in announced(node.address) {
        let name = ApiKey::try_from(key).expect("an API that is announced has a name");
        let both = if controller.contains_key(&key) { "yes" } else { "" };
        let _ = writeln!(text, "| {key} | {name} | {versions} | {both} |");
    }
    keep_part("apis.md", "APIs", &text);
}

#[test]
fn openapi_description_is_that_of_the_proxy() {
    keep_file("rest-proxy.openapi.json", &ottla_proxy::openapi_description());
}
