//! Runs the sync task of each mirror while this broker leads `_ottla_mirrors`.

use super::settings;
use crate::cluster::Cluster;
use crate::partitions::copies::Owned;
use ottla_metadata::Image;
use ottla_metadata::mirror::Mirror;
use ottla_metadata::settings::describe::Configs;
use ottla_mirror::compare::BrokerServices;
use ottla_mirror::settings::FENCE;
use ottla_mirror::status::TOPIC;
use ottla_mirror::sync::{self, Site};
use ottla_wire::ids::PartitionIndex;
use std::sync::Arc;

/// Returns why this broker cannot check a schema now.
pub(crate) type SchemaTrouble = Box<dyn Fn() -> Option<String> + Send + Sync>;

/// A task, and the settings that it was started with.
struct Running {
    mirror: Mirror,
    _task: Owned,
}

/// Keeps the tasks in line with the metadata, until the broker stops. A change of a mirror's settings starts its task anew.
pub(super) async fn follow(cluster: Arc<Cluster>, client_settings: Configs, schema_trouble: SchemaTrouble) {
    let site = site(&cluster, client_settings, schema_trouble);
    let spawn = |name, task| Owned(cluster.host.tasks.spawn(name, task));
    let membership = &cluster.control.membership;
    let mut running: Vec<Running> = Vec::new();
    let mut _tidying = None;
    while !membership.has_ended() {
        let image = cluster.image_cell.load_full();
        let is_leader = leads(&cluster, &image);
        let mut mirrors = if is_leader { Mirror::all(&image) } else { Vec::new() };
        mirrors.retain(|mirror| !mirror.is_restore());
        // Only `migrate` reads these keys. A new task would compare both clusters in vain while applications wait.
        for mirror in &mut mirrors {
            mirror.settings.retain(|key, _| !key.starts_with(FENCE));
        }
        if is_leader && running.iter().any(|one| mirrors.iter().all(|mirror| mirror.name != one.mirror.name)) {
            _tidying = Some(spawn("mirror tidying", sync::tidy(site.clone())));
        }
        running.retain(|one| mirrors.contains(&one.mirror));
        for mirror in mirrors {
            if running.iter().all(|one| one.mirror != mirror) {
                let task = spawn("mirror sync", sync::run(site.clone(), mirror.clone()));
                running.push(Running { mirror, _task: task });
            }
        }
        membership.until_shown(|| !Arc::ptr_eq(&image, &cluster.image())).await;
    }
}

fn leads(cluster: &Cluster, image: &Image) -> bool {
    image.partition(TOPIC, PartitionIndex(0)).is_some_and(|partition| partition.leader == cluster.config.node_id)
}

fn site(cluster: &Arc<Cluster>, client_settings: Configs, schema_trouble: SchemaTrouble) -> Site {
    let given = |name: &str| cluster.config.given.get(name).map_or("", |value| value.trim());
    let allows_everyone = given("allow.everyone.if.no.acl.found").eq_ignore_ascii_case("true");
    let has_claim = |(name, value): (&String, &String)| {
        name.ends_with("ottla.groups.claim") || value.contains("oauth.groups.claim")
    };
    let knows_members = !given("ottla.groups.file").is_empty() || cluster.config.given.iter().any(has_claim);
    let names_registry = !given("confluent.schema.registry.url").is_empty();
    let shared = cluster.clone();
    Site {
        host: cluster.host.clone(),
        client_settings,
        image: Arc::new(move || shared.image_cell.load_full()),
        resolve: settings::resolved,
        relies_on_missing_acls: allows_everyone && given("super.users").is_empty(),
        services: Arc::new(move || BrokerServices { knows_members, schema_trouble: schema_trouble(), names_registry }),
    }
}
