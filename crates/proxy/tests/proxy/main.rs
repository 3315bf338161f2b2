//! The REST proxy as scripts meet it, in front of a real broker. `script.rs` explains the files in `scripts/`.

mod memory;
mod proxy;
mod script;
mod streams;

use ottla_proxy::RestConfig;
use proxy::Proxy;
use serde_json::Value;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/develop/rest-proxy.md");
const TABLE: &str = "<!-- A test writes this table from the settings' rows. -->\n";
const DESCRIPTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/develop/rest-proxy.openapi.json");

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
    check_fresh(DESCRIPTION, &served);
}

#[test]
fn page_has_each_setting() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (before, rest) = page.split_once(TABLE).unwrap();
    let rows = RestConfig::rows()
        .iter()
        .map(|row| format!("| `{}` | {} | {} |\n", row.name, row.default.text().unwrap_or_default(), row.help()));
    let after = &rest[rest.find("\n## ").unwrap()..];
    check_fresh(
        PAGE,
        &format!("{before}{TABLE}\n| setting | default | |\n|---|---|---|\n{}{after}", rows.collect::<String>()),
    );
}

fn check_fresh(file: &str, text: &str) {
    if std::env::var_os("OTTLA_REWRITE_DOCS").is_some() {
        std::fs::write(file, text).expect("the docs can be written");
    }
    assert!(
        std::fs::read_to_string(file).is_ok_and(|found| found == text),
        "{file} is stale: run this test with OTTLA_REWRITE_DOCS=1"
    );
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
