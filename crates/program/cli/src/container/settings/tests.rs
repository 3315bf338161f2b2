use super::{Image, Plan, Settings, Sources, plan, text};
use crate::configuration;
use crate::container::bitnami::scram_users;
use crate::container::data::unused_mount;
use crate::container::http_server::choose;
use crate::container::sources::Files;
use crate::container::variables::Variables;
use crate::container::zookeeper::refuse_data;
use crate::failure::Failure;
use std::path::{Path, PathBuf};

const NODE: &str = "KAFKA_PROCESS_ROLES=broker";
const BITNAMI: &str = "KAFKA_CFG_PROCESS_ROLES=broker,controller KAFKA_CFG_NODE_ID=0 \
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER";
const ZOOKEEPER: &str = "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181/kafka";
const MOUNT_TABLE: &str = "/proc/self/mountinfo";
const MOUNTED: &str = "/mnt/shared/config/server.properties";

/// Paths with their content. A directory with the content `read-only` cannot be written.
struct Fake<'a>(&'a [(&'a str, &'a str)]);

impl Files for Fake<'_> {
    fn exists(&self, path: &Path) -> bool {
        self.read(path).is_ok()
    }

    fn is_writable(&self, path: &Path) -> bool {
        !self.read(path).is_ok_and(|content| content == "read-only")
    }

    fn list(&self, dir: &Path) -> Vec<PathBuf> {
        let folders = self.0.iter().filter_map(|(name, _)| Path::new(name).parent());
        folders.filter(|folder| folder.parent() == Some(dir)).map(Path::to_owned).collect()
    }

    fn read(&self, path: &Path) -> Result<String, Failure> {
        let found = self.0.iter().find(|(name, _)| Path::new(name) == path);
        found.map(|(_, content)| (*content).to_owned()).ok_or_else(|| Failure::new("no such file"))
    }
}

/// Variables are separated by spaces; `~` is a space in a value.
fn with<T>(variables: &str, files: &[(&str, &str)], rule: impl FnOnce(&Sources<'_>) -> T) -> T {
    let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
    let variables = Variables::new(pairs.map(|(name, value)| (name.to_owned(), value.replace('~', " "))).collect());
    let (default_file, mounted_file) = ("/defaults".into(), MOUNTED.into());
    rule(&Sources { variables: &variables, files: &Fake(files), default_file, mounted_file })
}

fn tried(variables: &str, files: &[(&str, &str)]) -> Result<Plan, String> {
    with(variables, files, |sources| plan(sources, sources.image())).map_err(|error| error.to_string())
}

fn settings(variables: &str, files: &[(&str, &str)]) -> Settings {
    tried(variables, files).unwrap().settings
}

/// Returns the settings beyond those that every node of `NODE` has, as lines.
fn added(variables: &str, files: &[(&str, &str)]) -> Vec<String> {
    let (plain, all) = (settings(NODE, &[]), settings(&format!("{NODE} {variables}"), files));
    let added = all.iter().filter(|(name, value)| plain.get(*name) != Some(value));
    added.map(|(name, value)| format!("{name}={value}")).collect()
}

#[test]
fn underscores_become_dots_underscores_and_dashes() {
    let variables =
        "KAFKA_A_B=1 KAFKA_C__D=2 KAFKA_E___F=3 KAFKA_G____H=4 KAFKA_SCRAM-SHA-512_X=5 KAFKA_EMPTY= OTHER=6";
    assert_eq!(added(variables, &[]), ["a.b=1", "c_d=2", "e-f=3", "empty=", "g-.h=4", "scram-sha-512.x=5"]);
}

#[test]
fn variables_of_java_and_of_the_start_are_no_settings() {
    let names = "VERSION HEAP_OPTS LOG4J_OPTS OPTS JMX_OPTS JVM_PERFORMANCE_OPTS GC_LOG_OPTS LOG4J_ROOT_LOGLEVEL \
        LOG4J_LOGGERS TOOLS_LOG4J_LOGLEVEL JMX_HOSTNAME JMX_PORT CREATE_TOPICS REST_BOOTSTRAP_SERVERS";
    let variables: String = names.split(' ').map(|name| format!("KAFKA_{name}=x ")).collect();
    assert_eq!(added(&variables, &[]), [""; 0]);
}

#[test]
fn service_links_are_no_settings() {
    let links = "KAFKA_SERVICE_HOST=a KAFKA_SERVICE_PORT=1 KAFKA_SERVICE_PORT_CLIENT=1 KAFKA_PORT=tcp://a:1 \
        KAFKA_PORT_9092_TCP_ADDR=a KAFKA_UI_SERVICE_HOST=b KAFKA_UI_PORT=tcp://b:2 KAFKA_SASL_KERBEROS_SERVICE_NAME=k";
    assert_eq!(added(links, &[]), ["sasl.kerberos.service.name=k"]);
}

#[test]
fn variables_win_over_the_mounted_file_and_either_discards_the_defaults() {
    let defaults = ("/defaults", "process.roles=broker\nonly.default=1");
    assert_eq!(added("KAFKA_B=3", &[defaults, (MOUNTED, "a=1\nb=2")]), ["a=1", "b=3"]);
    assert_eq!(added("", &[defaults]), [""; 0]);
    assert_eq!(settings("KAFKA_HEAP_OPTS=-Xmx1g", &[defaults, (MOUNTED, "\n")])["only.default"], "1");
}

#[test]
fn values_are_read_as_in_a_properties_file() {
    let variables = "KAFKA_A=x\\ny KAFKA_B=one~\\\n~~two\n KAFKA_C=line\n#line KAFKA_D=\\\\d+ KAFKA_E=end\\";
    assert_eq!(added(variables, &[]), ["a=x\ny", "b=one two", "c=line\n#line", "d=\\d+", "e=end"]);
    assert!(tried("KAFKA_A=\\user", &[]).unwrap_err().contains("KAFKA_A"));
}

#[test]
fn written_file_has_exactly_the_settings() {
    let awkward = ["", " x ", "a=b:c", "#a", "!a", "\\", "\\\n", "a\r\nb", "\t\u{c}\0", "\\u00", "ä\u{1f600}"];
    for name in awkward.iter().filter(|name| !name.is_empty()) {
        for value in awkward {
            let settings = Settings::from([((*name).to_owned(), value.to_owned()), ("z".to_owned(), "1".to_owned())]);
            assert_eq!(ottla_host::properties::parse(&text(&settings)).unwrap(), settings);
        }
    }
}

#[test]
fn listeners_are_derived_from_the_advertised_ones() {
    let advertised = "KAFKA_ADVERTISED_LISTENERS=A://kafka:1,~TC-0://[::1]:2,";
    assert_eq!(added(&format!("{advertised} KAFKA_LISTENERS="), &[])[1], "listeners=A://0.0.0.0:1,TC-0://0.0.0.0:2");
    assert_eq!(added(&format!("{advertised} KAFKA_LISTENERS=A://:7"), &[])[1], "listeners=A://:7");
}

#[test]
fn controller_advertises_nothing() {
    let controller = "KAFKA_PROCESS_ROLES=controller KAFKA_ADVERTISED_LISTENERS=";
    assert!(!settings(controller, &[]).contains_key("advertised.listeners"));
    assert!(tried(&format!("{controller}C://a:1"), &[]).unwrap_err().contains("not supported on a KRaft controller"));
}

#[test]
fn secrets_become_stores_and_passwords() {
    let ssl = "KAFKA_LISTENERS=x KAFKA_ADVERTISED_LISTENERS=SASL_SSL://a:1 KAFKA_SSL_KEYSTORE_LOCATION=/old";
    let names = "KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEY_CREDENTIALS=pw KAFKA_SSL_TRUSTSTORE_FILENAME=t.jks";
    let files = [("/etc/kafka/secrets/k.jks", ""), ("/etc/kafka/secrets/pw", "hunter2\n")];
    let expected = ["ssl.key.password=hunter2", "ssl.keystore.location=/etc/kafka/secrets/k.jks"];
    assert_eq!(added(&format!("{ssl} {names}"), &files)[2..], expected);
    let error = tried(&format!("{NODE} {ssl} {names} KAFKA_SSL_CLIENT_AUTH=required"), &files).unwrap_err();
    assert!(error.starts_with("/etc/kafka/secrets/t.jks file does not exist"), "{error}");
    let error = tried("KAFKA_ADVERTISED_LISTENERS=SSL://a:1", &[]).unwrap_err();
    assert!(error.starts_with("KAFKA_SSL_KEYSTORE_FILENAME environment variable not set"), "{error}");
}

#[test]
fn secrets_that_kafka_would_not_read_change_no_setting() {
    let variables =
        "KAFKA_SSL_KEYSTORE_LOCATION=/own KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEY_CREDENTIALS=absent";
    assert_eq!(added(variables, &[("/etc/kafka/secrets/k.jks", "")]), ["ssl.keystore.location=/own"]);
}

/// Returns a table with the root, the image's anonymous volume, and then the user's volumes at these paths.
fn mounts(points: &str) -> String {
    let anonymous = format!("/var/lib/docker/volumes/{}/_data /var/lib/kafka/data", "0f".repeat(32));
    let named = points.split_whitespace().map(|point| format!("/var/lib/docker/volumes/shop/_data {point}"));
    let all = ["/ /".to_owned(), anonymous].into_iter().chain(named);
    all.map(|mount| format!("30 20 8:1 {mount} rw,relatime master:1 - ext4 /dev/sda1 rw\n")).collect()
}

#[test]
fn mount_for_data_is_reported_if_the_data_ends_with_the_container() {
    for (points, dir, start) in [
        ("", "/var/lib/kafka/data", "nothing"),
        ("/var/lib/kafka/data /data", "/var/lib/kafka/data/logs", "nothing"),
        ("/etc/kafka/secrets /scripts /opt/kafka/logs", "/tmp/kafka-logs", "nothing"),
        ("/var/lib/kafka", "/var/lib/kafka/logs", "nothing"),
        ("/var/lib/kafka", "/var/lib/kafka/data", "The volume at /var/lib/kafka is hidden"),
        ("/var/lib/kafka/data", "/tmp/kafka-logs", "The volume at /var/lib/kafka/data is not used"),
        ("/bitnami", "/var/lib/kafka/data", "The volume at /bitnami is not used"),
        ("/var/kafka-data", "/var/lib/kafka/data", "The volume at /var/kafka-data is not used"),
        ("/var/lib/kafka/data", "/tmp/ottla-logs", "/var/lib/kafka/data was not writable"),
    ] {
        let cause = unused_mount(&Fake(&[(MOUNT_TABLE, &mounts(points))]), &[dir.to_owned()]);
        assert!(cause.as_deref().unwrap_or("nothing").starts_with(start), "{points} and {dir}: {cause:?}");
    }
}

#[test]
fn debeziums_id_and_role_make_a_node_of_a_cluster() {
    let (one, three) =
        ("KAFKA_CONTROLLER_QUORUM_VOTERS=2@b:9093", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093");
    for (variables, expected) in [
        (format!("{three} NODE_ID=2"), "2 broker,controller PLAINTEXT://:9092,CONTROLLER://:9093"),
        (format!("{one} NODE_ID=2 NODE_ROLE=controller"), "2 controller CONTROLLER://:9093"),
        (format!("{one} BROKER_ID=4 NODE_ROLE=broker"), "4 broker PLAINTEXT://:9092"),
        (
            format!("{one} NODE_ID=2 NODE_ROLE=combined"),
            "2 broker,controller PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093",
        ),
    ] {
        let settings = settings(&variables, &[]);
        assert_eq!(["node.id", "process.roles", "listeners"].map(|name| &*settings[name]).join(" "), expected);
        configuration::checked(&settings).unwrap();
    }
}

#[test]
fn single_node_of_debezium_keeps_the_id_of_its_data() {
    let data = [("/var/lib/kafka/data/meta.properties", "node.id=1")];
    assert_eq!(settings("NODE_ID=5 KAFKA_NUM_PARTITIONS=2", &data)["node.id"], "1");
}

#[test]
fn data_is_where_the_volume_is() {
    let dir =
        |variables: &str, files: &[(&str, &str)]| settings(variables, files).remove("log.dirs").unwrap_or_default();
    assert_eq!(dir(NODE, &[]), "/var/lib/kafka/data");
    assert_eq!(dir(BITNAMI, &[]), "/bitnami/kafka/data");
    assert_eq!(dir(NODE, &[("/tmp/kraft-combined-logs", "")]), "/var/lib/kafka/data");
    assert_eq!(dir(NODE, &[(MOUNT_TABLE, &mounts("/tmp/kraft-combined-logs"))]), "/tmp/kraft-combined-logs");
    assert_eq!(
        dir(NODE, &[(MOUNT_TABLE, &mounts("/tmp/kafka-logs")), ("/var/lib/kafka/data/meta.properties", "")]),
        "/var/lib/kafka/data"
    );
    assert_eq!(dir(&format!("{NODE} KAFKA_LOG_DIR=/own"), &[]), "");
}

#[test]
fn only_apaches_start_goes_on_without_its_empty_volume() {
    let locked = [("/var/lib/kafka/data", "read-only"), ("/var/lib/kafka/data/meta.properties", "")];
    // The data stays there after a restart, also if the volume has become writable.
    for files in [locked[0], ("/tmp/ottla-logs/meta.properties", "")] {
        assert_eq!(settings(NODE, &[files])["log.dirs"], "/tmp/ottla-logs");
    }
    assert_eq!(settings(NODE, &locked)["log.dirs"], "/var/lib/kafka/data");
    let confluent = with(NODE, &locked[..1], |sources| plan(sources, Image::Confluent)).unwrap();
    assert_eq!(confluent.settings["log.dirs"], "/var/lib/kafka/data");
}

#[test]
fn node_without_roles_is_a_cluster_of_its_own() {
    let two = "KAFKA_LISTENERS=PLAINTEXT://:9093,B://:9092 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=B:PLAINTEXT,PLAINTEXT:PLAINTEXT";
    for (variables, voter) in [
        ("KAFKA_NUM_PARTITIONS=3".to_owned(), "1@localhost:9093"),
        (format!("{two} KAFKA_BROKER_ID=7 KAFKA_ZOOKEEPER_CONNECT=localhost:2181"), "7@localhost:9094"),
        ("KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:29093".to_owned(), "1@localhost:29093"),
        ("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1,PLAINTEXT_HOST://b:2".to_owned(), "1@localhost:9093"),
    ] {
        let settings = settings(&variables, &[]);
        assert_eq!(settings["controller.quorum.voters"], voter);
        assert_eq!(configuration::checked(&settings).unwrap().warnings, [""; 0], "{variables}");
    }
}

#[test]
fn node_without_roles_never_splits_a_cluster() {
    for sign in ["BROKER_ID=2", "BROKER_ID=1003", "OFFSETS_TOPIC_REPLICATION_FACTOR=3", "MIN_INSYNC_REPLICAS=2"] {
        let error = tried(&format!("{ZOOKEEPER} KAFKA_{sign}"), &[]).unwrap_err();
        assert!(error.contains("each would become a separate cluster"), "{error}");
    }
    for quorum in ["VOTERS=1@a:1,2@b:1", "BOOTSTRAP_SERVERS=a:1"] {
        assert!(tried(&format!("KAFKA_CONTROLLER_QUORUM_{quorum}"), &[]).unwrap_err().contains("KAFKA_PROCESS_ROLES"));
    }
}

#[test]
fn single_broker_of_zookeeper_starts_with_a_warning() {
    for (given, id) in [("", "1"), ("-1", "1"), ("0", "0"), ("42", "42"), ("1001", "1001")] {
        let Plan { settings, warnings } = tried(&format!("{ZOOKEEPER} KAFKA_BROKER_ID={given}"), &[]).unwrap();
        assert_eq!(configuration::checked(&settings).unwrap().node_id.to_string(), id);
        assert!(warnings[0].contains("are NOT in this cluster"), "{warnings:?}");
    }
}

#[test]
fn host_and_port_of_old_releases_become_listeners() {
    let hosts = [("/etc/hosts", "127.0.0.1\tlocalhost\n172.18.0.3\t4f2a\n")];
    for (variables, bound, advertised) in [
        (format!("{ZOOKEEPER} KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_PORT=9094"), 9094, "kafka:9094"),
        (format!("{ZOOKEEPER} KAFKA_ADVERTISED_HOST_NAME=a KAFKA_ADVERTISED_PORT=1 KAFKA_PORT=tcp://a:2"), 9092, "a:1"),
        ("ZOOKEEPER_CONNECT=zookeeper:2181 HOSTNAME=4f2a".to_owned(), 9092, "172.18.0.3:9092"),
        ("ZOOKEEPER_CONNECT=zookeeper:2181 HOST_NAME=kafka".to_owned(), 9092, "kafka:9092"),
    ] {
        let settings = settings(&variables, &hosts);
        assert!(settings["listeners"].starts_with(&format!("PLAINTEXT://:{bound},")), "{variables}");
        assert_eq!(settings["advertised.listeners"], format!("PLAINTEXT://{advertised}"));
        assert_eq!(configuration::checked(&settings).unwrap().warnings, [""; 0], "{variables}");
    }
}

#[test]
fn data_is_on_the_volume_of_an_older_image() {
    let dir = |mount: &str, data: &str| {
        let files = [(MOUNT_TABLE, &*mounts(mount)), (data, "")];
        settings(ZOOKEEPER, &files).remove("log.dirs").unwrap()
    };
    assert_eq!(dir("/bitnami", ""), "/bitnami/kafka/data");
    assert_eq!(dir("/kafka", ""), "/kafka/ottla-logs");
    assert_eq!(dir("/kafka/data", "/kafka/data/1/meta.properties"), "/kafka/data/1");
    assert_eq!(dir("/kafka/logs", ""), "/var/lib/kafka/data");
}

#[test]
fn no_controller_starts_on_the_data_of_zookeepers_broker() {
    let is_refused = |variables: &str, files: &[(&str, &str)]| {
        let config = configuration::checked(&settings(&format!("{variables} KAFKA_LOG_DIRS=/a,/b"), files)).unwrap();
        with(variables, files, |sources| refuse_data(sources, &config)).is_err()
    };
    let old = ("/b/meta.properties", "version=0\nbroker.id=1");
    let combined = format!("{BITNAMI} KAFKA_CFG_LISTENERS=PLAINTEXT://:1,CONTROLLER://:9093");
    let metadata = ("/a/__cluster_metadata-0", "");
    assert!(is_refused(ZOOKEEPER, &[old]) && is_refused("", &[old]) && is_refused(&combined, &[old]));
    assert!(
        is_refused(ZOOKEEPER, &[old, metadata]) && is_refused(ZOOKEEPER, &[("/a/replication-offset-checkpoint", "")])
    );
    assert!(!is_refused(ZOOKEEPER, &[]) && !is_refused(ZOOKEEPER, &[("/a/meta.properties", "version=1\nnode.id=1")]));
    let migrated = "KAFKA_PROCESS_ROLES=broker KAFKA_NODE_ID=1 KAFKA_CONTROLLER_QUORUM_VOTERS=9@c:1 \
        KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER";
    assert!(!is_refused(migrated, &[old, metadata]));
}

#[test]
fn bitnamis_users_apply_unless_the_jaas_file_is_mounted() {
    let variables = format!(
        "{BITNAMI} KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_CLIENT_PASSWORDS=x \
         KAFKA_OPTS=-Xmx1g~-Djava.security.auth.login.config=/jaas.conf"
    );
    let name = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
    let Plan { settings: generated, warnings } = tried(&variables, &[]).unwrap();
    assert!(generated[name].contains("user_user=") && warnings[0].starts_with("/jaas.conf of KAFKA_OPTS"));
    assert!(!settings(&variables, &[("/jaas.conf", "")]).contains_key(name));
}

#[test]
fn bitnamis_names_have_dots_and_aliases_win() {
    let variables = "KAFKA_CFG_LISTENER_NAME_SASL_SSL_X=1 KAFKA_CFG_NUM_PARTITIONS=2 KAFKA_NUM_PARTITIONS=3 \
        KAFKA_MAX_MESSAGE_BYTES=4 KAFKA_ENABLE_KRAFT=yes";
    let settings = settings(&format!("{BITNAMI} {variables}"), &[]);
    let names = ["listener.name.sasl_ssl.x", "num.partitions", "message.max.bytes", "offsets.topic.replication.factor"];
    assert_eq!(names.map(|name| settings[name].as_str()), ["1", "3", "4", "1"]);
    assert!(!settings.contains_key("enable.kraft"));
}

#[test]
fn stray_variable_of_bitnami_keeps_apaches_rules() {
    assert_eq!(added("KAFKA_CFG_A=1 KAFKA_B=2", &[]), ["b=2", "cfg.a=1"]);
}

#[test]
fn bitnamis_mounted_file_replaces_the_variables() {
    let settings = settings(BITNAMI, &[("/bitnami/kafka/config/server.properties", "process.roles=broker")]);
    assert_eq!((settings["process.roles"].as_str(), settings.get("node.id")), ("broker", None));
}

#[test]
fn bitnamis_users_log_in_and_have_no_default_password() {
    let sasl = format!("{BITNAMI} KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1,CONTROLLER://:2 KAFKA_CLIENT_USERS=a;b");
    assert!(tried(&sasl, &[]).unwrap_err().contains("set KAFKA_CLIENT_PASSWORDS"));
    assert!(tried(&format!("{sasl} KAFKA_CLIENT_PASSWORDS=x"), &[]).unwrap_err().contains("one password for each"));
    let (variables, files) = (format!("{sasl} KAFKA_CLIENT_PASSWORDS_FILE=/pw"), [("/pw", "x,y\"\n")]);
    let jaas = &settings(&variables, &files)["listener.name.sasl_plaintext.plain.sasl.jaas.config"];
    assert!(jaas.ends_with(r#"PlainLoginModule required user_a="x" user_b="y\"";"#), "{jaas}");
    let users = with(&variables, &files, scram_users).unwrap();
    assert_eq!((users.len(), users[0].as_str()), (4, "SCRAM-SHA-256=[name=a,password=x]"));
}

#[test]
fn bitnamis_certificates_are_found_by_name_and_demanded_of_clients() {
    let variables = format!("{BITNAMI} KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_CERTIFICATE_PASSWORD=x");
    let (keys, trusted) =
        ("/opt/bitnami/kafka/config/certs/kafka.keystore.jks", "/bitnami/kafka/config/certs/kafka.truststore.jks");
    let settings = settings(&variables, &[(keys, ""), (trusted, "")]);
    let names = ["keystore.location", "truststore.location", "keystore.password", "client.auth"];
    assert_eq!(names.map(|name| settings[&format!("ssl.{name}")].as_str()), [keys, trusted, "x", "required"]);
}

fn of_server(variables: &str) -> Result<Plan, String> {
    with(variables, &[], |sources| choose(sources).0.unwrap().plan(sources)).map_err(|error| error.to_string())
}

#[test]
fn variables_choose_the_server_and_a_broker_names_those_that_it_ignores() {
    let chosen = |variables: &str| {
        let (image, warnings) = with(variables, &[], choose);
        (image.map(|image| image.command), warnings.len())
    };
    assert_eq!(chosen("SCHEMA_REGISTRY_HOST_NAME=a"), (Some("schema-registry"), 0));
    assert_eq!(chosen("KAFKA_REST_BOOTSTRAP_SERVERS=a:1 SCHEMA_REGISTRY_URL=b"), (Some("kafka-rest"), 0));
    assert_eq!(chosen("SCHEMA_REGISTRY_URL=b CONNECT_TIMEOUT=5"), (None, 0));
    assert_eq!(chosen(&format!("{NODE} CONNECT_BOOTSTRAP_SERVERS=a:1")), (None, 1));
    let error = of_server("SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL=zookeeper:2181").unwrap_err();
    assert!(error.contains("set SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS"), "{error}");
}

#[test]
fn worker_drops_only_the_interceptors_of_control_center() {
    let plan = of_server(
        "CONNECT_BOOTSTRAP_SERVERS=a:1 CONNECT_LOG4J_LOGGERS=x=INFO CONNECT_CONSUMER_INTERCEPTOR_CLASSES=com.shop.Decrypt \
         CONNECT_PRODUCER_INTERCEPTOR_CLASSES=io.confluent.monitoring.clients.interceptor.MonitoringProducerInterceptor",
    );
    assert_eq!(
        Vec::from_iter(plan.unwrap().settings.into_keys()),
        ["bootstrap.servers", "consumer.interceptor.classes"]
    );
}

#[test]
fn worker_of_debezium_keeps_the_format_that_its_image_would_write() {
    let plan = of_server("BOOTSTRAP_SERVERS=a:1 CONFIG_STORAGE_TOPIC=c KEY_CONVERTER=Own CONNECT_VALUE_CONVERTER=Avro")
        .unwrap();
    let values = ["key.converter", "value.converter", "group.id"].map(|name| &*plan.settings[name]);
    assert_eq!(values, ["Own", "org.apache.kafka.connect.json.JsonConverter", "1"]);
    assert_eq!(plan.warnings.len(), 1);
}

#[test]
fn proxy_of_confluent_needs_no_login_unless_a_variable_says_so() {
    let anonymous = |more: &str| {
        let plan = of_server(&format!("KAFKA_REST_BOOTSTRAP_SERVERS=a:1{more}")).unwrap();
        (plan.settings["ottla.anonymous.enable"] == "true", plan.warnings.len())
    };
    assert_eq!(["", " KAFKA_REST_OTTLA_ANONYMOUS_ENABLE=false"].map(anonymous), [(true, 1), (false, 0)]);
}
