//! Each setting is honoured, harmless, or refused with its remedy.

use super::{Backend, LOCAL, Layout, PLUGIN, StorageSettings};

/// Reads settings without their prefix, separated by spaces.
fn read(class_name: Option<&str>, text: &str) -> Result<StorageSettings, String> {
    let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
    let given = pairs.map(|(name, value)| (format!("own.{name}"), value.to_owned())).collect();
    StorageSettings::read(class_name, "own.", &given).map_err(|fault| fault.0)
}

#[test]
fn bucket_root_or_class_selects_the_store() {
    let bucket = read(None, "storage.s3.bucket.name=b storage.s3.region=r").unwrap();
    assert!(matches!(bucket.backend, Backend::S3(config) if config.bucket == "b" && config.storage_class.is_none()));
    let both = "storage.s3.bucket.name=b storage.root=/r storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";
    assert!(matches!(read(Some(PLUGIN), both).unwrap().backend, Backend::Directory(_)));
    assert!(matches!(read(Some(LOCAL), "dir=/d").unwrap().layout, Layout::Local));
}

#[test]
fn refusal_names_the_setting_under_its_prefix_and_no_secret() {
    let s3 = "storage.s3.bucket.name=b storage.s3.region=r storage.aws.secret.access.key=hunter2";
    for (text, expected) in [
        ("", "set own.storage.s3.bucket.name and own.storage.s3.region, or own.storage.root"),
        ("storage.s3.bucket.name=b", "\"own.storage.s3.region\""),
        ("storage.s3.bucket.name=b storage.root=/r", "remove one of them"),
        ("storage.backend.class=io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage", "storage.gcs.bucket.name"),
        ("storage.backend.class=com.example.TapeStorage", "S3-compatible interface"),
        ("storage.root=/r segment.format=iceberg", "keep this node on Kafka"),
        ("storage.root=/r key.prefix=/a/", "relative path"),
        ("storage.root=/r compression.heuristic.enabled=true", "own.compression.enabled must be enabled"),
        ("storage.root=/r encryption.enabled=true", "own.encryption.key.pair.id"),
        ("storage.root=/r encryption.enabled=true encryption.key.pair.id=k", "add that id"),
        ("storage.root=/r encryption.key.pairs=k", "own.encryption.key.pairs.k.public.key.file"),
        (s3, "must be set together"),
        (&format!("{s3} storage.aws.access.key.id=a storage.aws.credentials.file=/f"), "set only one"),
        (&format!("{s3} storage.s3.storage.class=GLACIER"), "must be one of"),
        (&format!("{s3} storage.aws.certificate.check.enabled=false"), "SSL_CERT_FILE"),
        ("storage.s3.bucket.name=b storage.s3.region=r storage.aws.credentials.provider.class=my.Own", "not built in"),
    ] {
        let refusal = read(None, text).unwrap_err();
        assert!(refusal.contains(expected) && !refusal.contains("hunter2"), "{text}: {refusal}");
    }
    assert!(read(Some("my.Manager"), "storage.root=/r").unwrap_err().contains("keep this node on Kafka"));
}

#[test]
fn only_names_without_a_row_are_unknown() {
    let text = "storage.root=/r fetch.chunk.cache.thread.pool.size=9 encryption.enable=true encryption.key.pairs=k \
                encryption.key.pairs.k.public.key.file=a encryption.key.pairs.k.private.key.file=b";
    assert_eq!(read(None, text).unwrap().unknown, ["rsm.config.encryption.enable"]);
}
