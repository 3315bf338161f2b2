//! The REST proxy as scripts meet it, in front of a real broker. `script.rs` explains the files in `scripts/`.

mod proxy;
mod script;
mod streams;

use proxy::Proxy;
use serde_json::Value;

const DESCRIPTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/rest-proxy.openapi.json");

macro_rules! scripts {
    ($($name:ident),*) => {
        const SCRIPTS: &[&str] = &[$(include_str!(concat!("scripts/", stringify!($name), ".txt"))),*];
        $(#[tokio::test]
        async fn $name() {
            Box::pin(script::run(include_str!(concat!("scripts/", stringify!($name), ".txt")))).await;
        })*
    };
}

scripts!(topics, configs, acls, produce, schemas, consumers, groups, guards, logins);

#[tokio::test]
async fn description_in_the_docs_is_that_of_the_routes() {
    let served = Proxy::start(&[], &[]).await.call("GET /openapi.json", &[], "").await.text;
    if std::env::var_os("OTTLA_REWRITE_DOCS").is_some() {
        std::fs::write(DESCRIPTION, &served).unwrap();
    }
    assert!(std::fs::read_to_string(DESCRIPTION).unwrap() == served, "run this test with OTTLA_REWRITE_DOCS=1");
}

#[test]
fn scripts_call_every_operation() {
    let description: Value = serde_json::from_str(&std::fs::read_to_string(DESCRIPTION).unwrap()).unwrap();
    let lines = SCRIPTS.iter().flat_map(|script| script.lines()).map(|line| line.replacen('~', "/v3/clusters/C", 1));
    let lines: Vec<String> = lines.map(|line| line.replacen('@', "/consumers/g/instances/i", 1)).collect();
    for (path, operations) in description["paths"].as_object().unwrap() {
        let path = regex_lite::Regex::new(r"\{\w+\}").unwrap().replace_all(path, "[^/ ?-][^/ ?]*");
        for method in operations.as_object().unwrap().keys() {
            let called = regex_lite::Regex::new(&format!("^{} {path}($|[ ?])", method.to_uppercase())).unwrap();
            assert!(lines.iter().any(|line| called.is_match(line)), "no script has {method} {path}");
        }
    }
}
