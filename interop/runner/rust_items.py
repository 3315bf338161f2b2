"""The public items of a Rust library, read from its sources.

Two checks of the gate make a parser unnecessary: rustfmt fixes the indentation, and the lint `unreachable_pub` makes
sure that whatever says `pub` can be reached from outside.
"""
import pathlib
import re
from collections.abc import Iterator

TYPE = re.compile(r"^pub (?:struct|enum|trait|type) (\w+)", re.M)
FUNCTION = r"(?:const )?(?:async )?fn \w+(?:[^{;\[]|\[[^\]]*\])*"
BLOCK = re.compile(r"^((?:impl|pub trait|pub enum|pub struct)\b[^{;]*)\{(?:\}|\n(.*?)^\})", re.M | re.S)


def sources(folder: pathlib.Path) -> Iterator[str]:
    """Yields the code of each file below a folder, without tests and comments."""
    for path in sorted(folder.rglob("*.rs")):
        if "tests" not in path.relative_to(folder).with_suffix("").parts:
            yield _code(path)


def folder(crate: str) -> pathlib.Path:
    """Returns the folder of a crate, which is either a public library or in a group."""
    crates = pathlib.Path(__file__).parents[2] / "crates"
    (manifest,) = [*crates.glob(f"{crate}/Cargo.toml"), *crates.glob(f"*/{crate}/Cargo.toml")]
    return manifest.parent


def public_items(crate: pathlib.Path, *exported: pathlib.Path) -> set[str]:
    """Returns a line for each exported name, function, variant, field and implementation of a trait.

    `exported` are the folders and files of other crates whose items `crate` exports as its own.
    """
    code = "\n".join(text for part in (crate / "src", *exported) for text in (sources(part) if part.is_dir() else [_code(part)]))
    types = set(TYPE.findall(code))
    items = set(_exports(crate / "src" / "lib.rs", ""))
    items |= {_signature(text) for text in re.findall(f"^pub ({FUNCTION})", code, re.M)}
    items |= {f"macro {name}" for name in re.findall(r"#\[macro_export\]\s*macro_rules! (\w+)", code)}
    for traits, name in re.findall(r"^#\[derive\((.*)\)\]\n(?:#.*\n)*pub \w+ (\w+)", code, re.M):
        items |= {f"impl {trait.split('::')[-1]} for {name}" for trait in traits.split(", ")}
    for head, body in BLOCK.findall(code):
        items |= set(_members(_one_line(head).removeprefix("pub "), body, types))
    return items


def _members(head: str, body: str, types: set[str]) -> Iterator[str]:
    bare = head.split(" where ")[0]
    while (shorter := re.sub(r"<[^<>]*>|\w+::|->", "", bare)) != bare:
        bare = shorter
    kind, *_, name = bare.split(":")[0].split()
    if kind == "enum":
        yield from (f"{name}::{variant}" for variant in re.findall(r"^    ([A-Z]\w*)", body, re.M))
    elif kind == "struct":
        yield from (f"{name}.{field}" for field in re.findall(r"^    pub (\w+: .*),", body, re.M))
    elif kind == "trait":
        methods = re.findall(f"^    ({FUNCTION})([{{;])", body, re.M)
        yield from (f"{name}: {_signature(text)}" for text, _ in methods)
        # One more method without a body would break every implementation, so all of them make one line.
        required = sorted(re.split(r"[(<]", text)[0] for text, end in methods if end == ";")
        yield f"{head} requires [{', '.join(required)}]"
    elif name in types and " for " in bare:
        # No program can call `drop` as a method, so it does not matter which of a type's parts implements it.
        yield from () if bare.startswith("impl Drop ") else [bare]
    elif name in types:
        yield from (f"{name}: {_signature(text)}" for text in re.findall(f"^    pub ({FUNCTION})", body, re.M))


def _exports(path: pathlib.Path, module: str) -> Iterator[str]:
    code = _code(path)
    names = re.findall(r"^pub (?:async |const )?(?:struct|enum|trait|type|fn|const) (\w+)", code, re.M)
    for used in re.findall(r"^pub use ([^;]*;)", code, re.M):
        names += re.findall(r"(\w+)\s*[,};]", used)
    yield from (f"use {module}{name}" for name in names)
    folder = path.parent if path.stem in ("lib", "mod") else path.with_suffix("")
    for name in re.findall(r"^pub mod (\w+);", code, re.MULTILINE):
        yield from _exports(_module_file(folder, name), f"{module}{name}::")
    if path.stem == "lib":
        yield from _exported_modules(code, module)


def _exported_modules(code: str, module: str) -> Iterator[str]:
    """Yields the names in those crates, and modules of other crates, that a crate exports from its root."""
    for crate, name in re.findall(r"^pub use ottla_(?!client)(\w+) as (\w+);", code, re.MULTILINE):
        yield from _exports(folder(crate) / "src" / "lib.rs", f"{module}{name}::")
    for crate, used in re.findall(r"^pub use ottla_(\w+)::(\w+|\{[^}]*\});", code, re.MULTILINE):
        for name in re.findall(r"\w+", used):
            file = _module_file(folder(crate) / "src", name)
            yield from _exports(file, f"{module}{name}::") if file.exists() else ()


def _module_file(folder: pathlib.Path, name: str) -> pathlib.Path:
    file = folder / f"{name}.rs"
    return file if file.exists() else folder / name / "mod.rs"


def _code(path: pathlib.Path) -> str:
    return re.sub(r"^ *//.*\n", "", path.read_text().split("#[cfg(test)]\nmod tests {")[0], flags=re.M)


def _signature(text: str) -> str:
    """Leaves out the names of parameters, which no caller depends on."""
    return re.sub(r"(\(|, )(?:mut )?[a-z_]\w*: ", r"\1", _one_line(text)).replace("(mut self", "(self")


def _one_line(text: str) -> str:
    return " ".join(text.split()).replace("( ", "(").replace(", )", ")").rstrip(",")
