//! The image layout of the Open Container Initiative, with the `manifest.json` that older releases of Docker read instead.

use super::tree::USER;
use crate::package::{VERSION, archive, shell};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

const MEDIA_TYPE: &str = "application/vnd.oci.image";
const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What differs between the images of one release, apart from their files.
pub(super) struct Variant<'a> {
    pub(super) tag: &'a str,
    /// Its environment, beside `PATH`.
    pub(super) variables: &'a [&'a str],
}

/// A file that is stored under its checksum.
struct Blob {
    sum: String,
    bytes: u64,
}

impl Blob {
    /// Moves a file into the layout.
    fn of_file(layout: &Path, file: &Path) -> Result<Blob, String> {
        let blob = Blob { sum: sha256(file)?, bytes: shell::size(file)? };
        shell::copy(file, &layout.join(blob.path()), 0o644)?;
        std::fs::remove_file(file).map_err(|error| format!("remove {}: {error}", file.display()))?;
        Ok(blob)
    }

    fn of_json(layout: &Path, value: &Value) -> Result<Blob, String> {
        let file = layout.join("blob");
        shell::write(&file, value.to_string(), 0o644)?;
        Blob::of_file(layout, &file)
    }

    fn path(&self) -> String {
        format!("blobs/sha256/{}", self.sum)
    }

    fn descriptor(&self, kind: &str) -> Value {
        json!({"mediaType": format!("{MEDIA_TYPE}.{kind}"), "digest": format!("sha256:{}", self.sum), "size": self.bytes})
    }
}

/// Writes the layout of an image with one layer, which it compresses and takes. Returns the digest of the image.
pub(super) fn write(
    layout: &Path,
    layer: &Path,
    variant: &Variant<'_>,
    level: u8,
    epoch: u64,
) -> Result<String, String> {
    let tag = variant.tag;
    let created = shell::run(Command::new("date").args(["--utc", &format!("--date=@{epoch}"), "+%FT%TZ"]))?;
    let config = Blob::of_json(layout, &config(&sha256(layer)?, created.trim(), variant.variables))?;
    // Docker reads Zstandard only from release 23 on.
    let layer = Blob::of_file(layout, &archive::gzip(layer, level)?)?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": format!("{MEDIA_TYPE}.manifest.v1+json"),
        "config": config.descriptor("config.v1+json"),
        "layers": [layer.descriptor("layer.v1.tar+gzip")],
    });
    let manifest = Blob::of_json(layout, &manifest)?;
    let mut entry = manifest.descriptor("manifest.v1+json");
    entry["platform"] = json!({"os": "linux", "architecture": architecture()});
    entry["annotations"] = json!({
        "io.containerd.image.name": format!("docker.io/library/ottla:{tag}"),
        "org.opencontainers.image.ref.name": tag,
    });
    let index = json!({"schemaVersion": 2, "mediaType": format!("{MEDIA_TYPE}.index.v1+json"), "manifests": [entry]});
    let docker = json!([{"Config": config.path(), "RepoTags": [format!("ottla:{tag}")], "Layers": [layer.path()]}]);
    let version = json!({"imageLayoutVersion": "1.0.0"});
    for (name, value) in [("index.json", index), ("manifest.json", docker), ("oci-layout", version)] {
        shell::write(&layout.join(name), value.to_string(), 0o644)?;
    }
    Ok(format!("sha256:{}", manifest.sum))
}

/// Returns how a container of the image runs. The user is a number, which `runAsNonRoot` of Kubernetes demands.
fn config(layer_sum: &str, created: &str, variables: &[&str]) -> Value {
    let environment = [&[PATH], variables].concat();
    json!({
        "created": created,
        "os": "linux",
        "architecture": architecture(),
        "config": {
            "User": USER.to_string(),
            "WorkingDir": "/home/appuser",
            "Env": environment,
            "Cmd": ["/etc/kafka/docker/run"],
            "Healthcheck": health_check(),
            "ExposedPorts": {"9092/tcp": {}},
            "Volumes": {"/etc/kafka/secrets": {}, "/mnt/shared/config": {}, "/var/lib/kafka/data": {}},
            "Labels": {"org.opencontainers.image.title": "ottla", "org.opencontainers.image.version": VERSION},
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{layer_sum}")]},
        "history": [{"created": created, "created_by": "cargo xtask image"}],
    })
}

/// Docker before release 25 runs the first check after a whole interval, so the interval is short. A check in a compose file
/// inherits the times that it does not name. If it names none, a failure takes 90 s to count, as with Docker's defaults.
fn health_check() -> Value {
    const SECOND_NS: u64 = 1_000_000_000;
    json!({
        "Test": ["CMD", "/usr/bin/ottla", "container", "health"],
        "Interval": 3 * SECOND_NS,
        "StartInterval": SECOND_NS / 2,
        "StartPeriod": 120 * SECOND_NS,
        "Retries": 30,
    })
}

/// Returns the name that images have for this machine's processor.
pub(super) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn sha256(file: &Path) -> Result<String, String> {
    let line = shell::run(Command::new("sha256sum").arg("--zero").arg(file))?;
    Ok(line.split(' ').next().unwrap_or_default().to_owned())
}
