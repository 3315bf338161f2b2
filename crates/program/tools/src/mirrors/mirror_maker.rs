//! `ottla connect-mirror-maker`: translates the flows of an `mm2.properties` (KIP-382) into mirrors.

use crate::connection::Properties;
use crate::failure::Failure;
use crate::{output, properties};
use ottla_host::CollectTree;
use ottla_host::secrets::is_secret_name;
use ottla_metadata::mirror::{BOOTSTRAP_SERVERS, TOPIC_PROPERTIES_EXCLUDE};
use ottla_mirror::settings::TOPICS_EXCLUDE;
use std::path::PathBuf;

/// The settings of a flow that a mirror has too, each with its name there. Older names come first, so that newer ones win.
const RENAMED: [(&str, &str); 8] = [
    ("topics.blacklist", TOPICS_EXCLUDE),
    ("topics.exclude", TOPICS_EXCLUDE),
    ("groups", "groups.include"),
    ("groups.blacklist", "groups.exclude"),
    ("groups.exclude", "groups.exclude"),
    ("config.properties.blacklist", TOPIC_PROPERTIES_EXCLUDE),
    ("config.properties.exclude", TOPIC_PROPERTIES_EXCLUDE),
    ("replication.factor", "replication.factor"),
];
/// The other settings of a flow that the translation reads.
const READ: [&str; 5] = ["clusters", "enabled", "topics", "sync.topic.acls.enabled", "replication.policy.class"];
/// The topics that MirrorMaker leaves out by default, as far as a mirror would copy them.
const EXCLUDED: &str = r"mm2.*\.internal,.*\.replica";

/// Print the mirrors that replace the flows of MirrorMaker's mm2.properties. It copies nothing itself, and exits with 1.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// MirrorMaker's properties file.
    file: PathBuf,
    /// Only the flows into these clusters.
    #[arg(long, num_args = 1..)]
    clusters: Vec<String>,
}

/// The copy from one cluster of the file to another.
#[derive(Clone, Copy)]
struct Flow<'a> {
    file: &'a Properties,
    source: &'a str,
    target: &'a str,
}

/// Prints the commands. It fails in any case, so that no service manager takes it for a running copy.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    output::line(translate(&properties::read(&arguments.file)?, &arguments.clusters)?);
    Err(Failure::new(
        "nothing is copied yet. Run these commands once, and the target's brokers copy without a further process.",
    ))
}

fn translate(file: &Properties, targets: &[String]) -> Result<String, Failure> {
    let mut scripts = Vec::new();
    for target in aliases(file).filter(|alias| targets.is_empty() || targets.iter().any(|it| it == alias)) {
        for flow in aliases(file).map(|source| Flow { file, source, target }).filter(Flow::is_enabled) {
            scripts.push(flow.script()?);
        }
    }
    if scripts.is_empty() {
        return Err(Failure::new("the file has no such flow: it needs clusters=A,B and A->B.enabled=true"));
    }
    Ok(scripts.join("\n"))
}

fn aliases(file: &Properties) -> impl Iterator<Item = &str> {
    file.get("clusters").into_iter().flat_map(|list| list.split(',')).map(str::trim)
}

/// Returns the settings that begin with `prefix`, without it.
fn below(settings: &Properties, prefix: &str) -> Properties {
    settings
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())))
        .collect_tree()
}

fn is_of_connection(key: &str) -> bool {
    [BOOTSTRAP_SERVERS, "security.protocol", "ssl.", "sasl.", "config.providers"].iter().any(|it| key.starts_with(it))
}

impl Flow<'_> {
    /// Returns the settings without a prefix, and above them the flow's own.
    fn settings(&self) -> Properties {
        let mut settings = self.file.clone();
        settings
            .retain(|key, _| !key.contains("->") && aliases(self.file).all(|it| !key.starts_with(&format!("{it}."))));
        settings.extend(below(self.file, &format!("{}->{}.", self.source, self.target)));
        settings
    }

    fn is_enabled(&self) -> bool {
        self.source != self.target
            && self.settings().get("enabled").is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    }

    /// Returns the address and the login of a cluster, as its clients of this role have them.
    fn connection(&self, alias: &str, role: &str) -> Result<Properties, Failure> {
        let mut settings = self.file.clone();
        settings.extend(below(self.file, &format!("{alias}.")));
        settings.extend(below(self.file, &format!("{alias}.{role}.")));
        settings.retain(|key, _| is_of_connection(key));
        if settings.contains_key(BOOTSTRAP_SERVERS) {
            return Ok(settings);
        }
        Err(Failure::new(format!("the file lacks {alias}.{BOOTSTRAP_SERVERS}")))
    }

    fn script(&self) -> Result<String, Failure> {
        let settings = self.settings();
        let mut mirror = self.connection(self.source, "consumer")?;
        mirror.insert(TOPICS_EXCLUDE.to_owned(), EXCLUDED.to_owned());
        mirror.extend(RENAMED.iter().filter_map(|(old, new)| Some(((*new).to_owned(), settings.get(*old)?.clone()))));
        mirror.retain(|key, value| key != "replication.factor" || value.trim() != "-1");
        if settings.get("sync.topic.acls.enabled").is_some_and(|it| it.trim().eq_ignore_ascii_case("false")) {
            mirror.insert("acls.exclude".to_owned(), ".*".to_owned());
        }
        let name = plain(self.source);
        let mirror_file = format!("{name}-to-{}.properties", plain(self.target));
        let admin_file = format!("{}-admin.properties", plain(self.target));
        let command = format!("ottla cluster-mirrors --command-config {admin_file} --mirror {name}");
        let topics = settings.get("topics").map_or(".*", |topics| topics.trim()).replace('\'', r"'\''");
        let mut lines: Vec<String> =
            self.remarks(&settings).iter().map(|it| format!("# {}", it.replace('\n', " "))).collect();
        lines.extend([written(&mirror_file, &mirror), written(&admin_file, &self.connection(self.target, "admin")?)]);
        lines
            .push(format!("{command} --create --mirror-config {mirror_file}\n{command} --start --topics '{topics}'\n"));
        Ok(lines.join("\n"))
    }

    /// Returns how the mirror differs from the flow.
    fn remarks(&self, settings: &Properties) -> Vec<String> {
        let Flow { source, target, .. } = *self;
        let mut remarks = vec![
            format!(
                "{source} -> {target}, which must be Ottla. The copies keep their offsets, and are read-only until --stop."
            ),
            "A mirror also copies the offsets of groups, quotas, and the ACLs that allow writes.".to_owned(),
        ];
        if !settings.get("replication.policy.class").is_some_and(|it| it.trim().ends_with(".IdentityReplicationPolicy"))
        {
            remarks.push(format!("Topics keep their names. For names such as {source}.orders, run MirrorSourceConnector as a Java plug-in."));
        }
        if (Flow { source: target, target: source, ..*self }).is_enabled() {
            remarks.push(
                "Each topic is writable in one cluster only, so give the two directions different --topics.".to_owned(),
            );
        }
        let is_used =
            |key: &str| is_of_connection(key) || READ.contains(&key) || RENAMED.iter().any(|(old, _)| *old == key);
        let unused: Vec<&str> = settings.keys().map(String::as_str).filter(|key| !is_used(key)).collect();
        remarks.extend(
            (!unused.is_empty()).then(|| format!("A mirror has nothing like these settings: {}.", unused.join(", "))),
        );
        remarks
    }
}

/// Returns an alias as the name of a mirror or a file.
fn plain(alias: &str) -> String {
    alias.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_', "-")
}

/// Returns the command that writes a properties file. Secrets stay out of it, because the output may go to a log.
fn written(file: &str, settings: &Properties) -> String {
    let lines = settings.iter().map(|(key, value)| {
        let value =
            if is_secret_name(key) && !value.starts_with("${") { "COPY THIS SECRET HERE" } else { value.trim() };
        format!("{key}={value}").replace('\\', r"\\").replace('\n', r"\n")
    });
    format!("cat > {file} <<'END'\n{}\nEND", lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translated(more: &str) -> String {
        let text = format!("clusters=A,B A.bootstrap.servers=a:1 B.bootstrap.servers=b:1 {more}");
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        let file = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        translate(&file, &[]).unwrap_or_else(|failure| failure.to_string())
    }

    #[test]
    fn enabled_flow_becomes_a_mirror_with_its_own_settings_first() {
        let script = translated(r"A->B.enabled=true topics=x A->B.topics=orders groups=shop\..* tasks.max=4");
        assert!(script.contains("bootstrap.servers=a:1\ngroups.include=shop\\\\..*\n"), "{script}");
        assert!(
            script.ends_with("--command-config B-admin.properties --mirror A --start --topics 'orders'\n"),
            "{script}"
        );
        assert!(
            script.contains("such as A.orders")
                && script.contains("settings: tasks.max.")
                && !script.contains("B -> A")
        );
    }

    #[test]
    fn secrets_are_not_printed() {
        let script = translated("A->B.enabled=true A.consumer.sasl.jaas.config=hunter2 B.ssl.key.password=hunter2");
        assert!(script.contains("sasl.jaas.config=COPY") && !script.contains("hunter2"), "{script}");
    }

    #[test]
    fn file_without_a_flow_is_refused() {
        assert!(translated("A->B.enabled=false").contains("A->B.enabled=true"));
    }
}
