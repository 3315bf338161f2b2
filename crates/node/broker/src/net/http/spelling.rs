//! Rewrites the names of a scrape for dashboards that were made for other exporters of Kafka's metrics.

/// An exporter whose names differ from those of Strimzi's rules for the JMX exporter, which are the default.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Spelling {
    /// The rules of Confluent's monitoring stacks.
    Confluent,
    /// Strimzi's Metrics Reporter.
    Reporter,
}

/// Beginnings of the names whose counters are meters in Kafka, and end in `PerSec` there.
const METERS: [&str; 7] = [
    "kafka_server_brokertopicmetrics_",
    "kafka_server_replicamanager_",
    "kafka_server_fetchsessioncache_",
    "kafka_server_sharesessioncache_",
    "kafka_server_sharegroupmetrics_recordacknowledgements",
    "kafka_network_requestmetrics_",
    "kafka_controller_controllerstats_",
];

/// Parts of names and their replacements. The first that fits is used.
const CONFLUENT: [(&str, &str); 5] = [
    ("requesthandleravgidle_percent", "requesthandleravgidlepercent_oneminuterate"),
    ("avgidle_percent", "avgidlepercent"),
    ("_socket_server_metrics_", "_socketservermetrics_"),
    ("_raftmetrics_", "_raft_metrics_"),
    ("_raftchannelmetrics_", "_raft_channel_metrics_"),
];
const REPORTER: [(&str, &str); 5] = [
    ("ottla_thread_idle_nanoseconds_", "kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_"),
    ("networkprocessoravgidle_percent", "networkprocessoravgidlepercent"),
    ("_raftmetrics_current_state", "_raft_metrics_current_state_info"),
    ("_raftmetrics_", "_raft_metrics_"),
    ("_raftchannelmetrics_", "_raft_channel_metrics_"),
];

impl Spelling {
    /// Returns the spelling that the parameter `names` asks for.
    pub(super) fn named(name: &str) -> Option<Spelling> {
        match name {
            "confluent" => Some(Spelling::Confluent),
            "strimzi-reporter" => Some(Spelling::Reporter),
            _ => None,
        }
    }

    /// Rewrites a text in Prometheus' format, in which each family begins with its line `# HELP`.
    pub(super) fn rewrite(self, text: &str) -> String {
        let mut rewritten = String::with_capacity(text.len() + text.len() / 8);
        let (mut name, mut spelled) = ("", String::new());
        for line in text.split_inclusive('\n') {
            if let Some(help) = line.strip_prefix("# HELP ") {
                name = help.split(' ').next().unwrap_or_default();
                spelled = self.name(name);
            }
            let (before, after) = line.split_once(name).unwrap_or((line, ""));
            // Only first labels have capital letters.
            let is_lowered = self == Spelling::Confluent && after.starts_with('{');
            let (label, rest) = after.split_at(after.find('=').filter(|_| is_lowered).unwrap_or(0));
            rewritten.extend([before, &spelled, &label.to_ascii_lowercase(), rest]);
        }
        rewritten
    }

    fn name(self, name: &str) -> String {
        let stem = name.strip_suffix("_total");
        if let Some(meter) = stem.filter(|_| METERS.iter().any(|start| name.starts_with(start))) {
            return format!("{meter}persec{}", if self == Spelling::Reporter { "_total" } else { "" });
        }
        let is_attribute = name.contains("_raftchannelmetrics_") || name.contains("_socket_server_metrics_");
        let (name, parts) = match self {
            Spelling::Confluent => (name, &CONFLUENT),
            Spelling::Reporter => (stem.filter(|_| is_attribute).unwrap_or(name), &REPORTER),
        };
        let found = parts.iter().find(|(part, _)| name.contains(part));
        found.map_or_else(|| name.to_owned(), |(part, spelled)| name.replacen(part, spelled, 1))
    }
}

#[cfg(test)]
mod tests {
    use super::Spelling;

    #[test]
    fn names_and_label_names_are_rewritten_but_label_values_are_not() {
        let family = |name: &str, label: &str| {
            let value = "kafka_server_replicamanager_x_total{A=";
            format!("# HELP {name} A = b\n# TYPE {name} counter\n{name}{{{label}=\"{value}\"}} 1\n{name} 2\n")
        };
        let text = family("kafka_server_replicamanager_x_total", "clientId");
        assert_eq!(Spelling::Confluent.rewrite(&text), family("kafka_server_replicamanager_xpersec", "clientid"));
        assert_eq!(Spelling::Reporter.rewrite(&text), family("kafka_server_replicamanager_xpersec_total", "clientId"));
    }
}
