//! Kafka's `ssl.*` settings, which each original has under a prefix of its own.

/// Declares settings like `settings!`, and appends the `ssl.*` rows under a prefix. The body must have its `;`.
macro_rules! settings_with_tls {
    ($prefix:literal, $vis:vis struct $name:ident { $($body:tt)* }) => {
        ottla_connector::settings! { $vis struct $name {
            $($body)*
            Setting::new(concat!($prefix, "ssl.truststore.location"), Kind::String, "").null()
                .doc("File with the authorities that are trusted for HTTPS. Without a truststore, those of the system are."),
            Setting::new(concat!($prefix, "ssl.truststore.password"), Kind::Password, "").null().doc("Password of the truststore."),
            Setting::new(concat!($prefix, "ssl.truststore.type"), Kind::String, "JKS").low().doc("Format of the truststore: JKS, PKCS12 or PEM."),
            Setting::new(concat!($prefix, "ssl.truststore.certificates"), Kind::Password, "").null().low().doc("Trusted certificates as PEM text."),
            Setting::new(concat!($prefix, "ssl.keystore.location"), Kind::String, "").null().doc("File with the client's certificate and key."),
            Setting::new(concat!($prefix, "ssl.keystore.password"), Kind::Password, "").null().doc("Password of the keystore."),
            Setting::new(concat!($prefix, "ssl.keystore.type"), Kind::String, "JKS").low().doc("Format of the keystore: JKS, PKCS12 or PEM."),
            Setting::new(concat!($prefix, "ssl.keystore.certificate.chain"), Kind::Password, "").null().low().doc("The client's certificates as PEM text."),
            Setting::new(concat!($prefix, "ssl.keystore.key"), Kind::Password, "").null().low().doc("The client's key as PEM text."),
            Setting::new(concat!($prefix, "ssl.key.password"), Kind::Password, "").null().doc("Password of the client's key."),
            Setting::new(concat!($prefix, "ssl.enabled.protocols"), Kind::List, "TLSv1.2,TLSv1.3").low().doc("Versions of TLS that may be used."),
            Setting::new(concat!($prefix, "ssl.cipher.suites"), Kind::List, "").low().doc("Cipher suites that may be used; by default all."),
            Setting::new(concat!($prefix, "ssl.endpoint.identification.algorithm"), Kind::String, "https").low()
                .doc("If it is empty, the server's certificate need not name its host."),
            Setting::new(concat!($prefix, "ssl.protocol"), Kind::String, "TLSv1.3").low().without_effect("the enabled protocols decide"),
            Setting::new(concat!($prefix, "ssl.keymanager.algorithm"), Kind::String, "SunX509").low().without_effect("TLS is built in"),
            Setting::new(concat!($prefix, "ssl.trustmanager.algorithm"), Kind::String, "PKIX").low().without_effect("TLS is built in"),
            Setting::new(concat!($prefix, "ssl.secure.random.implementation"), Kind::String, "").null().low().without_effect("TLS is built in"),
            Setting::new(concat!($prefix, "ssl.provider"), Kind::String, "").null().low().refused("Java classes cannot run here; remove the setting"),
            Setting::new(concat!($prefix, "ssl.engine.factory.class"), Kind::Class, "").null().low().refused("Java classes cannot run here; remove the setting"),
        } }
    };
}

pub(crate) use settings_with_tls;
