//! The settings of Confluent's `MqttSourceConnector`, and three that it lacks.

use ottla_connector::{Kind, Setting, Valid, settings};

const NO_LICENCE: &str = "no licence is needed";
const NO_QUEUE: &str = "messages wait at the MQTT server, and task.buffer.bytes limits those in the worker";

settings! { pub(crate) struct MqttSettings {
    pub(crate) servers: Vec<String> = Setting::new("mqtt.server.uri", Kind::List, "").required().high()
        .doc("Servers as tcp://HOST:PORT or ssl://HOST:PORT. The first that accepts a connection is used."),
    pub(crate) filters: Vec<String> = Setting::new("mqtt.topics", Kind::List, "").required().high()
        .doc("Topic filters to subscribe to, which may have the wildcards + and #."),
    pub(crate) topic: String = Setting::new("kafka.topic", Kind::String, "mqtt").valid(Valid::NotEmpty).high().doc("Kafka topic for all messages."),
    pub(crate) qos: u16 = Setting::new("mqtt.qos", Kind::Int, "0").valid(Valid::Between(0, 2)).high()
        .doc("Quality of service of the subscriptions. With 0, the server repeats no message that was lost on its way."),
    pub(crate) is_clean: bool = Setting::new("mqtt.clean.session.enabled", Kind::Boolean, "true").high()
        .doc("With false, the server keeps the subscriptions and their messages while the task is away."),
    pub(crate) user: String = Setting::new("mqtt.username", Kind::String, "").high().doc("User for the login; none if it is empty."),
    pub(crate) password: String = Setting::new("mqtt.password", Kind::Password, "").high().doc("Password of the user."),
    pub(crate) client_id: String = Setting::new("mqtt.client.id", Kind::String, "")
        .doc("Client id, which names the session. By default a random one is kept in the connector's offset."),
    pub(crate) version: String = Setting::new("mqtt.protocol.version", Kind::String, "auto").valid(Valid::OneOf(&["auto", "5", "3.1.1"])).low()
        .doc("Version of MQTT. With auto, 3.1.1 is used if the server refuses 5."),
    pub(crate) packet_bytes_max: usize = Setting::new("mqtt.max.packet.bytes", Kind::Int, "16777216").valid(Valid::AtLeast(1024)).low()
        .doc("Largest packet that is read. A larger message stops the task, or is skipped with errors.tolerance=all."),
    pub(crate) connect_timeout_s: u32 = Setting::new("mqtt.connect.timeout.seconds", Kind::Int, "30").valid(Valid::AtLeast(1)).low()
        .doc("Longest time for a connection to one server and its login."),
    pub(crate) keep_alive_s: u16 = Setting::new("mqtt.keepalive.interval.seconds", Kind::Int, "60").valid(Valid::Between(1, 65535)).low()
        .doc("Longest time between two packets to the server, and for the response to a ping."),
    ;
    Setting::new("mqtt.ssl.trust.store.path", Kind::String, "")
        .doc("JKS, PKCS12 or PEM file with the authorities that are trusted. Without it, those of the system are."),
    Setting::new("mqtt.ssl.trust.store.password", Kind::Password, "").doc("Password of the truststore."),
    Setting::new("mqtt.ssl.key.store.path", Kind::String, "").doc("JKS, PKCS12 or PEM file with the client's certificate and key."),
    Setting::new("mqtt.ssl.key.store.password", Kind::Password, "").doc("Password of the keystore."),
    Setting::new("mqtt.ssl.key.password", Kind::Password, "").doc("Password of the client's key."),
    Setting::new("mqtt.ssl.trust.store.file", Kind::Password, "").low().refused("save the store as a file, and set mqtt.ssl.trust.store.path"),
    Setting::new("mqtt.ssl.key.store.file", Kind::Password, "").low().refused("save the store as a file, and set mqtt.ssl.key.store.path"),
    Setting::new("max.retry.time.ms", Kind::Long, "30000").low().without_effect("the task connects again without end"),
    Setting::new("records.buffer.queue.size", Kind::Int, "50000").low().without_effect(NO_QUEUE),
    Setting::new("records.buffer.queue.max.batch.size", Kind::Int, "4096").low().without_effect(NO_QUEUE),
    Setting::new("records.buffer.queue.empty.timeout", Kind::Int, "100").low().without_effect(NO_QUEUE),
    Setting::new("confluent.license", Kind::Password, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic", Kind::String, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic.bootstrap.servers", Kind::List, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic.replication.factor", Kind::Int, "3").low().without_effect(NO_LICENCE),
    Setting::new("csfle.enabled", Kind::Boolean, "false").low().refused("fields are not encrypted; encrypt them before they are published"),
} }
