//! A registry whose topic is in another cluster.

use super::scenes::play;
use crate::mirrors::site::{SECOND, Site};
use ottla_backup::restore::Wish;
use ottla_backup::settings::BackupConfig;
use ottla_client::Topic;
use ottla_net::http::{self, HttpEndpoint};
use ottla_registry::{Registry, RegistryConfig};
use std::collections::BTreeMap;

/// A registry on a cluster of its own.
struct RegistrySite {
    site: Site,
    registry: Registry,
}

fn settings(text: &str) -> BTreeMap<String, String> {
    ottla_host::properties::parse(&text.replace(' ', "\n")).unwrap()
}

fn config(setting: &str) -> BackupConfig {
    BackupConfig::read(&settings(&format!("ottla.backup.location=/unused ottla.backup.{setting}"))).unwrap().unwrap()
}

impl RegistrySite {
    async fn start(beside: &Site, name: &'static str) -> RegistrySite {
        let site = Site::start(&beside.sim, name, 1, "").await;
        let text = format!("listeners=http://{name}:8081 kafkastore.bootstrap.servers={name}1:9092");
        let config = RegistryConfig::parse(&settings(&text)).unwrap();
        RegistrySite { registry: Box::pin(Registry::start(site.sim.node(name).host(), &config)).await.unwrap(), site }
    }

    async fn call(&self, method: &str, path: &str, body: &str) -> String {
        let request = http::request(method.parse().unwrap(), path, body.to_owned()).unwrap();
        let endpoint = HttpEndpoint::new(self.registry.url(), &|_: &str| None).unwrap();
        let response = endpoint.call(&self.site.sim.node("operator").host(), request, 60 * SECOND).await.unwrap();
        String::from_utf8_lossy(response.body()).into_owned()
    }

    async fn register(&self, subject: &str, name: &str) {
        let body = serde_json::json!({ "schema": format!("\"{name}\"") }).to_string();
        let path = format!("/subjects/{subject}/versions");
        let is_registered = async || self.call("POST", &path, &body).await.contains("\"id\"").then_some(());
        self.site.until("the schema is registered", is_registered).await;
    }

    fn as_target(&self) -> Wish {
        let registry = config(&format!("target.schema.registry.url={}", self.registry.url())).target_registry;
        Wish { registry, ..Wish::default() }
    }
}

#[test]
fn hosted_schemas_come_back_with_their_ids_and_only_into_a_named_registry() {
    play("", async |site, vault| {
        let source = RegistrySite::start(site, "hosted").await;
        source.register("other-value", "int").await;
        vault.schedule = config(&format!("schema.registry.url={}", source.registry.url())).schedule;
        vault.start(site, "backup");
        site.sim.sleep(5 * SECOND).await;
        source.register("t-value", "string").await;
        source.call("PUT", "/config/t-value", r#"{"compatibility":"FULL"}"#).await;
        site.write("t", "a").await;
        site.sim.sleep(12 * SECOND).await;
        site.sim.node("backup").restart();
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        let target = RegistrySite::start(site, "fresh").await;
        target.register("t-value", "long").await;
        assert!(vault.restore(site, target.as_target()).await.unwrap_err().to_string().contains("the schema id 1"));
        assert!(vault.restore(site, Wish::default()).await.unwrap().contains("--schema-registry-url"));
        let target = RegistrySite::start(site, "empty").await;
        assert!(vault.restore(site, target.as_target()).await.unwrap().contains("gets 2 versions"));
        assert!(!vault.restore(site, target.as_target()).await.unwrap().contains("versions"));
        assert!(target.call("GET", "/schemas/ids/2", "").await.contains("string"));
        assert!(target.call("GET", "/config/t-value", "").await.contains("FULL"));
        target.register("new-value", "long").await;
    });
}

#[test]
fn writer_without_the_registry_keeps_its_schemas_and_says_so() {
    play("", async |site, vault| {
        let source = RegistrySite::start(site, "hosted").await;
        source.register("t-value", "string").await;
        let url = source.registry.url();
        for (url, lack) in [
            (Some(url), ""),
            (None, "the writer lacks"),
            (Some("http://hosted:1"), "may be missing"),
            (None, "lacks"),
            (Some(""), ""),
        ] {
            vault.schedule.registry =
                url.and_then(|url| config(&format!("schema.registry.url={url}")).schedule.registry);
            let lacks = vault.point(site).await.lacks.concat();
            assert!(lacks.contains(lack) && lacks.is_empty() == lack.is_empty(), "{url:?}: {lacks}");
        }
    });
}
