"""Builds the image, and has skopeo read its archive in the formats of both Podman and Docker."""
import dataclasses
import hashlib
import json
import os
import pathlib
import tarfile
from collections.abc import Sequence
from typing import Any

from .. import cache, processes
from ..programs import REPOSITORY, xtask

PACKAGES = ("bash-static", "busybox-static", "ca-certificates", "tzdata", "base-files")


@dataclasses.dataclass
class Image:
    """An unpacked image."""

    archive: pathlib.Path
    # The part of its configuration that says how containers run.
    config: dict[str, Any]
    # The entries of its layer, with their owners and modes.
    entries: list[tarfile.TarInfo]
    # The content of its regular files.
    files: pathlib.Path


def tool(package: str, name: str) -> str:
    """Returns the path of a program of conda-forge."""
    return str(cache.conda_package(package) / "bin" / name)


def build(folder: pathlib.Path, umask: int = 0o022, words: Sequence[str] = ()) -> pathlib.Path:
    """Runs `cargo xtask image` and returns the archive. Without OTTLA_BIN it has the static program, not trained."""
    binary = ["--binary", os.environ["OTTLA_BIN"]] if os.environ.get("OTTLA_BIN") else ["--no-training"]
    environment = os.environ | {"OTTLA_IMAGE_SYSTEM": str(cache.debian_packages(*PACKAGES))}
    command = [*xtask(), "image", *words, *binary, "--out", str(folder)]
    processes.output(command, env=environment, umask=umask, within_s=processes.BUILD_S)
    [archive] = folder.glob("*.tar")
    return archive


def unpack(archive: pathlib.Path, folder: pathlib.Path) -> Image:
    """Unpacks what skopeo has copied out of the archive. The copy checks each digest."""
    copy, files = folder / "copy", folder / "files"
    folder.mkdir(parents=True)
    _skopeo("copy", f"oci-archive:{archive}", f"dir:{copy}")
    manifest = json.loads((copy / "manifest.json").read_text())
    config, layer = (copy / blob["digest"].removeprefix("sha256:") for blob in (manifest["config"], *manifest["layers"]))
    entries = []
    # Docker 20.10 reads no other compression.
    with tarfile.open(layer, "r|gz") as stream:
        for entry in stream:
            entries.append(entry)
            if entry.isfile() and (content := stream.extractfile(entry)):
                (files / entry.name).parent.mkdir(parents=True, exist_ok=True)
                (files / entry.name).write_bytes(content.read())
    return Image(archive, json.loads(config.read_text())["config"], entries, files)


def _skopeo(*arguments: str) -> str:
    # The archive has no signature.
    return processes.output([tool("skopeo=1.22", "skopeo"), "--insecure-policy", *arguments], within_s=600)


def _both_formats_are_one_image(image: Image, folder: pathlib.Path) -> None:
    configs = [json.loads(_skopeo("inspect", "--config", f"{form}:{image.archive}")) for form in ("oci-archive", "docker-archive")]
    assert configs[0] == configs[1], configs
    # This copy compares the layer with the checksum of its uncompressed form, as `docker load` does.
    _skopeo("copy", f"docker-archive:{image.archive}", f"dir:{folder / 'copy'}")
    [tag] = json.loads(_skopeo("list-tags", f"docker-archive:{image.archive}"))["Tags"]
    # The chart pulls the image by its appVersion.
    chart = (REPOSITORY / "packaging/helm/ottla/Chart.yaml").read_text()
    assert f'appVersion: "{tag.removeprefix("ottla:")}"' in chart, tag


def _builds_are_equal(image: Image, folder: pathlib.Path) -> None:
    sums = [hashlib.sha256(archive.read_bytes()).hexdigest() for archive in (image.archive, build(folder, umask=0o077))]
    assert sums[0] == sums[1], sums


CHECKS = [
    ("archive: skopeo reads the same image from it as OCI's format and as Docker's", _both_formats_are_one_image),
    ("archive: a second build, in another folder and with another umask, is equal", _builds_are_equal),
]
