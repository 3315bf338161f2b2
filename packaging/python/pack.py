"""Packs a folder as a wheel whose bytes depend on its content alone: `pack.py FOLDER WHEEL LEVEL`."""
import base64
import hashlib
import pathlib
import sys
import zipfile


def pack(tree: pathlib.Path, wheel: zipfile.ZipFile, level: int) -> None:
    def add(name: str, content: bytes, mode: int) -> None:
        entry = zipfile.ZipInfo(name)
        entry.external_attr = mode << 16
        wheel.writestr(entry, content, zipfile.ZIP_DEFLATED, level)

    record = ""
    for file in sorted(path for path in tree.rglob("*") if path.is_file()):
        name = file.relative_to(tree).as_posix()
        content = file.read_bytes()
        add(name, content, file.stat().st_mode)
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        record += f"{name},sha256={digest},{len(content)}\n"
    [info] = tree.glob("*.dist-info")
    add(f"{info.name}/RECORD", f"{record}{info.name}/RECORD,,\n".encode(), 0o100644)


if __name__ == "__main__":
    with zipfile.ZipFile(sys.argv[2], "w") as archive:
        pack(pathlib.Path(sys.argv[1]), archive, int(sys.argv[3]))
