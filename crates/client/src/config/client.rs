//! Settings of every client: where the brokers are, how long to wait, how connections are secured.

pub(crate) mod kerberos;

use ottla_host::setting::{Kind, Setting, Valid};

const CLASSES: &str = "Java classes cannot run here";
const JAVA: &str = "it tunes Java's own TLS";
const OPENSSL: &str = "this client does not use OpenSSL, so remove the setting";
const METRICS: &str = "this client has no such metrics";
const SOCKETS: &str = "the kernel chooses the sizes of its buffers";

/// Kafka's class that gets tokens for OAUTHBEARER, by its present name and by that before 4.0, and Amazon's.
const TOKEN_HANDLERS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
    IAM_HANDLERS[1],
];
/// Amazon's classes for `AWS_MSK_IAM` and for OAUTHBEARER.
const IAM_HANDLERS: &[&str] = &[
    "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
    "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler",
];

/// `bootstrap.servers`.
pub const BOOTSTRAP_SERVERS: Setting = Setting::new("bootstrap.servers", Kind::List, "localhost:9092")
    .high()
    .doc("Brokers for the first connection, as host:port separated by commas. One reachable broker is enough to discover the others.");
/// `client.id`.
pub const CLIENT_ID: Setting =
    Setting::new("client.id", Kind::String, "").doc("Name of the client in the brokers' logs and quotas.");
/// `client.rack`.
pub const CLIENT_RACK: Setting = Setting::new("client.rack", Kind::String, "")
    .low()
    .doc("Rack or zone of the client. Consumers read from a follower there if the brokers allow it.");
/// `request.timeout.ms`.
pub const REQUEST_TIMEOUT_MS: Setting = Setting::new("request.timeout.ms", Kind::Int, "30000")
    .valid(Valid::AtLeast(0))
    .doc("Maximum time for which the client waits for the response to a request.");
/// `socket.timeout.ms` of librdkafka.
pub const SOCKET_TIMEOUT_MS: Setting = Setting::new("socket.timeout.ms", Kind::Int, "30000")
    .low()
    .valid(Valid::AtLeast(1))
    .doc("Default of request.timeout.ms for all requests except Produce, as in librdkafka.");
/// `default.api.timeout.ms`.
pub const DEFAULT_API_TIMEOUT_MS: Setting =
    Setting::new("default.api.timeout.ms", Kind::Int, "60000").valid(Valid::AtLeast(0)).doc(
        "Timeout of a call, including all of its requests and retries. A new client also waits this long for brokers.",
    );
/// `retry.backoff.ms`.
pub const RETRY_BACKOFF_MS: Setting = Setting::new("retry.backoff.ms", Kind::Long, "100")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Delay before a failed request is sent again. It doubles up to retry.backoff.max.ms.");
/// `retry.backoff.max.ms`.
pub const RETRY_BACKOFF_MAX_MS: Setting = Setting::new("retry.backoff.max.ms", Kind::Long, "1000")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Maximum pause before a failed request is sent again.");
/// `reconnect.backoff.ms`.
pub const RECONNECT_BACKOFF_MS: Setting = Setting::new("reconnect.backoff.ms", Kind::Long, "50")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Delay before a broker that could not be reached is tried again. It doubles up to reconnect.backoff.max.ms.");
/// `reconnect.backoff.max.ms`.
pub const RECONNECT_BACKOFF_MAX_MS: Setting = Setting::new("reconnect.backoff.max.ms", Kind::Long, "1000")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Maximum pause before a broker that could not be reached is tried again.");
/// `socket.connection.setup.timeout.ms`.
pub const SOCKET_CONNECTION_SETUP_TIMEOUT_MS: Setting =
    Setting::new("socket.connection.setup.timeout.ms", Kind::Long, "10000")
        .valid(Valid::AtLeast(1))
        .doc("Timeout for connecting to a broker, including the exchange of API versions.");
/// `socket.connection.setup.timeout.max.ms`.
pub const SOCKET_CONNECTION_SETUP_TIMEOUT_MAX_MS: Setting =
    Setting::new("socket.connection.setup.timeout.max.ms", Kind::Long, "30000")
        .low()
        .doc("If it is set, the timeout for connecting to a broker doubles after each failure, up to this.");
/// `metadata.max.age.ms`.
pub const METADATA_MAX_AGE_MS: Setting = Setting::new("metadata.max.age.ms", Kind::Long, "300000")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Interval at which metadata is refreshed even if no request has failed.");
/// `metadata.recovery.strategy`.
pub const METADATA_RECOVERY_STRATEGY: Setting = Setting::new("metadata.recovery.strategy", Kind::String, "rebootstrap")
    .low()
    .valid(Valid::OneOfAnyCase(&["none", "rebootstrap"]))
    .doc("Whether to begin again with bootstrap.servers if no broker known from metadata can be reached (KIP-899).");
/// `metadata.recovery.rebootstrap.trigger.ms`.
pub const METADATA_REBOOTSTRAP_TRIGGER_MS: Setting =
    Setting::new("metadata.recovery.rebootstrap.trigger.ms", Kind::Long, "300000").low().valid(Valid::AtLeast(0)).doc(
        "Time without metadata after which the client closes its connections and begins again with bootstrap.servers.",
    );
/// `security.protocol`.
pub const SECURITY_PROTOCOL: Setting = Setting::new("security.protocol", Kind::String, "PLAINTEXT")
    .valid(Valid::OneOfAnyCase(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]))
    .doc("Protocol for connections to brokers: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.");

/// Rows that producers, consumers and admin clients share.
pub const ROWS: &[Setting] = &[
    BOOTSTRAP_SERVERS,
    CLIENT_ID,
    CLIENT_RACK,
    REQUEST_TIMEOUT_MS,
    SOCKET_TIMEOUT_MS,
    DEFAULT_API_TIMEOUT_MS,
    RETRY_BACKOFF_MS,
    RETRY_BACKOFF_MAX_MS,
    RECONNECT_BACKOFF_MS,
    RECONNECT_BACKOFF_MAX_MS,
    SOCKET_CONNECTION_SETUP_TIMEOUT_MS,
    SOCKET_CONNECTION_SETUP_TIMEOUT_MAX_MS,
    METADATA_MAX_AGE_MS,
    METADATA_RECOVERY_STRATEGY,
    METADATA_REBOOTSTRAP_TRIGGER_MS,
    Setting::new("metadata.cluster.check.enable", Kind::Boolean, "true")
        .low()
        .without_effect("the client does not send the id of its cluster"),
    SECURITY_PROTOCOL,
    Setting::new("sasl.mechanism", Kind::String, "GSSAPI")
        .doc("How the client logs in: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI (Kerberos) or AWS_MSK_IAM."),
    Setting::new("sasl.jaas.config", Kind::Password, "")
        .null()
        .doc("Name and password, as in `org.apache.kafka.common.security.plain.PlainLoginModule required username=\"alice\" password=\"…\";`, or the options of `Krb5LoginModule`."),
    Setting::new("sasl.username", Kind::String, "").null().doc("SASL user name, instead of sasl.jaas.config, as in librdkafka."),
    Setting::new("sasl.password", Kind::Password, "").null().doc("SASL password, instead of sasl.jaas.config, as in librdkafka."),
    kerberos::SERVICE_NAME,
    kerberos::KEYTAB,
    kerberos::PRINCIPAL,
    kerberos::WINDOW_FACTOR,
    kerberos::JITTER,
    kerberos::PAUSE,
    kerberos::KINIT,
    Setting::new("sasl.client.callback.handler.class", Kind::String, "")
        .null()
        .valid(Valid::OneOf(IAM_HANDLERS))
        .doc("Accepts the handlers of Amazon MSK, whose behaviour is built in and does not need this setting."),
    Setting::new("sasl.login.callback.handler.class", Kind::String, "")
        .null()
        .valid(Valid::OneOf(TOKEN_HANDLERS))
        .doc("Accepts Kafka's own OAUTHBEARER handler, whose behaviour is built in and does not need this setting. Amazon's handler selects the IAM login of MSK."),
    Setting::new("sasl.login.class", Kind::Class, "").null().refused(CLASSES),
    Setting::new("ssl.truststore.location", Kind::String, "")
        .null()
        .doc("File with the CA certificates that are trusted for brokers: PEM, PKCS12 or JKS. Defaults to those of the system."),
    Setting::new("ssl.truststore.password", Kind::Password, "").null().doc("Password of `ssl.truststore.location`."),
    Setting::new("ssl.truststore.certificates", Kind::Password, "").null().doc("Trusted certificates as PEM."),
    Setting::new("ssl.truststore.type", Kind::String, "JKS").doc("Format of the trust store. The format is detected from the file's content."),
    Setting::new("ssl.keystore.location", Kind::String, "")
        .null()
        .doc("File with the client's own certificate and key, for brokers that demand one."),
    Setting::new("ssl.keystore.password", Kind::Password, "").null().doc("Password of `ssl.keystore.location`."),
    Setting::new("ssl.keystore.certificate.chain", Kind::Password, "").null().doc("The client's certificate as PEM."),
    Setting::new("ssl.keystore.key", Kind::Password, "").null().doc("The client's key as PEM."),
    Setting::new("ssl.keystore.type", Kind::String, "JKS").doc("Format of the key store. The format is detected from the file's content."),
    Setting::new("ssl.key.password", Kind::Password, "").null().doc("Password of the private key, if it differs from the key store's."),
    Setting::new("ssl.endpoint.identification.algorithm", Kind::String, "https")
        .low()
        .doc("Whether the certificate of a broker has to name its host; empty for no check."),
    Setting::new("ssl.enabled.protocols", Kind::List, "TLSv1.2,TLSv1.3").doc("Versions of TLS."),
    Setting::new("ssl.cipher.suites", Kind::List, "").low().doc("Allowed cipher suites. If empty, all supported suites are allowed."),
    Setting::new(ottla_net::tls::BETWEEN_NODES, Kind::String, "").null().low().internal().doc("Set by a node for the clients in its process, which then take only those new certificates that the node takes."),
    Setting::new("ssl.certificate.location", Kind::String, "").null().doc("PEM file with the client's certificate, as in librdkafka."),
    Setting::new("ssl.key.location", Kind::String, "").null().doc("PEM file with the client's key, as in librdkafka."),
    Setting::new("enable.ssl.certificate.verification", Kind::Boolean, "true")
        .low()
        .refused("certificates are always checked, so name the broker's certificate or its authority in ssl.ca.location"),
    Setting::new("ssl.crl.location", Kind::String, "")
        .low()
        .null()
        .refused("revocation lists are not read, so trust only authorities without revoked certificates and remove the setting"),
    Setting::new("ssl.curves.list", Kind::String, "").low().null().refused(OPENSSL),
    Setting::new("ssl.sigalgs.list", Kind::String, "").low().null().refused(OPENSSL),
    Setting::new("ssl.providers", Kind::String, "").low().null().refused(OPENSSL),
    Setting::new("ssl.engine.location", Kind::String, "").low().null().refused(OPENSSL),
    Setting::new("plugin.library.paths", Kind::String, "").low().null().refused("librdkafka's plugins cannot run here, so remove the setting"),
    Setting::new("ssl.engine.factory.class", Kind::Class, "").low().null().refused(CLASSES),
    Setting::new("ssl.provider", Kind::String, "").null().refused(CLASSES),
    Setting::new("ssl.protocol", Kind::String, "TLSv1.3").without_effect(JAVA),
    Setting::new("ssl.keymanager.algorithm", Kind::String, "SunX509").low().without_effect(JAVA),
    Setting::new("ssl.trustmanager.algorithm", Kind::String, "PKIX").low().without_effect(JAVA),
    Setting::new("ssl.secure.random.implementation", Kind::String, "").low().null().without_effect(JAVA),
    Setting::new("client.dns.lookup", Kind::String, "use_all_dns_ips")
        .valid(Valid::OneOf(&["use_all_dns_ips", "resolve_canonical_bootstrap_servers_only"]))
        .refused("all addresses of a name are tried; name the brokers by their canonical names"),
    Setting::new("bootstrap.resolve.timeout.ms", Kind::Long, "120000")
        .without_effect("names are resolved whenever a connection is opened"),
    Setting::new("connections.max.idle.ms", Kind::Long, "540000")
        .without_effect("brokers close idle connections, and the client notices it before the next request"),
    Setting::new("send.buffer.bytes", Kind::Int, "131072").without_effect(SOCKETS),
    Setting::new("receive.buffer.bytes", Kind::Int, "65536").without_effect(SOCKETS),
    Setting::new("enable.metrics.push", Kind::Boolean, "true").low().without_effect(METRICS),
    Setting::new("metrics.sample.window.ms", Kind::Long, "30000").low().without_effect(METRICS),
    Setting::new("metrics.num.samples", Kind::Int, "2").low().without_effect(METRICS),
    Setting::new("metrics.recording.level", Kind::String, "INFO").low().without_effect(METRICS),
    Setting::new("metric.reporters", Kind::List, "").low().without_effect(METRICS),
    Setting::new("interceptor.classes", Kind::List, "").low().refused(CLASSES),
    Setting::new("config.providers", Kind::List, "")
        .low()
        .doc("Names of the config providers that other settings may refer to."),
    Setting::new("security.providers", Kind::String, "").low().null().refused(CLASSES),
];
