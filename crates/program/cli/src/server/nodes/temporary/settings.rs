//! The ports and settings of a temporary cluster: those of `--nodes`, with free ports and without delays.

use crate::failure::Failure;
use crate::server::beside::{ReservedPorts, UsualPorts};
use crate::server::nodes::plan::{self, CONTROLLER, Node};
use crate::server::service::Settings;
use crate::server::{QuickStart, console, registry};
use ottla_testing::temporary::WITHOUT_DELAYS;
use std::path::Path;

/// The listener of other nodes, the registry and Connect. Faults must not reach them, or they would use up the test's.
const INTERNAL: &str = "INTERNAL";

/// What stays the same when a node restarts.
#[derive(Clone)]
pub(super) struct NodePlan {
    pub(super) node: Node,
    pub(super) client_port: u16,
    pub(super) beside: UsualPorts,
    pub(super) settings: Settings,
}

/// Plans the nodes of a cluster in `folder`.
pub(super) fn plan(arguments: &QuickStart, folder: &Path, ports: &mut ReservedPorts) -> Result<Vec<NodePlan>, Failure> {
    let beside = UsualPorts {
        registry: ports.add()?,
        proxy: ports.add()?,
        worker: ports.add()?,
        catalog: ports.add()?,
        postgres: None,
    };
    let overrides = [defaults(folder, ports)?, arguments.overrides.clone()].concat();
    let mut arguments = QuickStart { listen: String::new(), data: folder.join("data"), overrides, ..*arguments };
    let mut plans = Vec::new();
    for id in 1..=arguments.nodes {
        let client_port = ports.add()?;
        let node = Node {
            id: id.into(),
            data: plan::directory(&arguments.data, id.into()),
            broker: local(client_port),
            controller: local(ports.add()?),
            metrics: local(ports.add()?),
        };
        plans.push(NodePlan { node, client_port, beside, settings: Settings::new() });
    }
    let nodes: Vec<Node> = plans.iter().map(|plan| plan.node.clone()).collect();
    for plan in &mut plans {
        plan.settings = plan.node.settings(&nodes, &arguments)?;
        // The servers beside a broker use its first plaintext listener.
        let listeners = plan.settings.entry("listeners".to_owned()).or_default();
        listeners.insert_str(0, &format!("{INTERNAL}://{},", local(ports.add()?)));
        if plan.node.id == 1 {
            // The other nodes find the registry by this setting. The first one lacks it, so that its registry starts on demand.
            arguments.overrides.insert(0, format!("{}=http://{}", registry::LISTENERS, local(beside.registry)));
        }
    }
    Ok(plans)
}

/// Returns the settings that the test may override.
fn defaults(folder: &Path, ports: &mut ReservedPorts) -> Result<Vec<String>, Failure> {
    let mut all = WITHOUT_DELAYS.map(|(name, value)| format!("{name}={value}")).to_vec();
    all.push(format!("inter.broker.listener.name={INTERNAL}"));
    all.push(format!("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,{INTERNAL}:PLAINTEXT,{CONTROLLER}:PLAINTEXT"));
    all.push(format!("{}=http://{}", console::LISTENERS, local(ports.add()?)));
    all.push(format!("ottla.connect.ottla.state.dir={}", folder.display()));
    if cfg!(feature = "lake") {
        all.push(format!("ottla.lake.state.dir={}", folder.display()));
    }
    Ok(all)
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}
