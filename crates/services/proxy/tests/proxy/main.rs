//! The REST proxy as scripts meet it, in front of a real broker. `script.rs` explains the files in `scripts/`.

mod losses;
mod memory;
mod proxy;
mod script;
mod streams;

use ottla_proxy::openapi_description;
use proxy::Proxy;
use serde_json::Value;

macro_rules! scripts {
    ($($name:ident),*) => {
        const SCRIPTS: &[&str] = &[$(include_str!(concat!("scripts/", stringify!($name), ".txt"))),*];
        $(#[tokio::test]
        async fn $name() {
            Box::pin(script::run(include_str!(concat!("scripts/", stringify!($name), ".txt")))).await;
        })*
    };
}

scripts!(topics, configs, acls, produce, schemas, consumers, groups, guards, logins, sql, locations);

#[tokio::test]
async fn description_of_the_routes_is_served() {
    let served = Proxy::start(&[], &[]).await.call("GET /openapi.json", &[], "").await.text;
    assert_eq!(served, openapi_description());
}

#[test]
fn scripts_call_every_operation() {
    let description: Value = serde_json::from_str(&openapi_description()).unwrap();
    let lines = SCRIPTS.iter().flat_map(|script| script.lines()).map(|line| line.replacen('~', "/v3/clusters/C", 1));
    let lines: Vec<String> = lines.map(|line| line.replacen('@', "/consumers/g/instances/i", 1)).collect();
    let parameter = regex::Regex::new(r"\{\w+\}").unwrap();
    for (path, operations) in description["paths"].as_object().unwrap() {
        let path = parameter.replace_all(path, "[^/ ?-][^/ ?]*");
        for method in operations.as_object().unwrap().keys() {
            let called = regex::Regex::new(&format!("^{} {path}($|[ ?])", method.to_uppercase())).unwrap();
            assert!(lines.iter().any(|line| called.is_match(line)), "no script has {method} {path}");
        }
    }
}
