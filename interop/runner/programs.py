"""The programs of this repository: `OTTLA_BIN` and those beside it, or else release builds."""
import functools
import os
import pathlib
import shutil
import subprocess
import tempfile

from . import cache, processes

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
GATE_PROGRAMS = ["ottla", "ottla-bench", "ottla-examples", "xtask"]
# With these options of Cargo, all programs and tests share one build of each library.
WHOLE_WORKSPACE = ["--workspace", "--features=ottla-cli/mongodb"]


def prebuilt(name: str) -> str | None:
    """Returns `OTTLA_BIN`, or another program if it is in the same folder."""
    if not os.environ.get("OTTLA_BIN"):
        return None
    server = pathlib.Path(os.environ["OTTLA_BIN"]).absolute()
    if name == "ottla":
        return str(server)
    return str(server.with_name(name)) if server.with_name(name).is_file() else None


@functools.cache
def built(name: str) -> str:
    """Returns the path of a program. Cargo is called only if it is not prebuilt."""
    if path := prebuilt(name):
        return path
    build = ["cargo", "build", "--release", "--quiet", *WHOLE_WORKSPACE, f"--bin={name}"]
    processes.output(build, within_s=processes.BUILD_S, cwd=REPOSITORY)
    return str(REPOSITORY / (os.environ.get("CARGO_TARGET_DIR") or "target") / "release" / name)


@functools.cache
def rust_programs(project: str) -> pathlib.Path:
    """Returns the folder with release builds of a project in `interop/lanes/rust`, which is outside of the workspace."""
    folder = cache.INTEROP / "lanes" / "rust" / project
    # A project that depends on our client takes the workspace's versions, and Cargo removes the unused ones from the copy.
    is_ours = project == "ottla"
    if is_ours:
        shutil.copy(REPOSITORY / "Cargo.lock", folder)
    target = REPOSITORY / (os.environ.get("CARGO_TARGET_DIR") or "target")
    build = ["cargo", "build", "--release", "--quiet", f"--target-dir={target}", *([] if is_ours else ["--locked"])]
    processes.output(build, within_s=processes.BUILD_S, cwd=folder)
    return target / "release"


def ottla_binary() -> str:
    return built("ottla")


def run_as_script(tool: str, *words: str) -> subprocess.CompletedProcess[str]:
    """Runs a tool under the name of Kafka's script, as a link does. Only then does a refused change of a group exit with 0."""
    return processes.run([f"kafka-{tool}.sh", *words], executable=ottla_binary())


def check_out(commit: str, folder: pathlib.Path) -> None:
    """Writes a clone of the repository, at a commit of its history."""
    processes.output(["git", "clone", "--quiet", "--no-checkout", REPOSITORY, folder])
    processes.output(["git", "checkout", "--quiet", commit], cwd=folder)


def earlier_programs(commit: str, *names: str) -> pathlib.Path:
    """Returns a folder with unoptimized programs from the repository's history, which are built once."""
    def build(folder: pathlib.Path) -> None:
        with tempfile.TemporaryDirectory() as source:
            check_out(commit, pathlib.Path(source))
            processes.output(["cargo", "build", "--quiet", "--locked", "--workspace", *(f"--bin={name}" for name in names), "--target-dir=target"],
                             within_s=processes.BUILD_S, cwd=source, env=os.environ | {"CARGO_INCREMENTAL": "0", "CARGO_PROFILE_DEV_DEBUG": "false"})
            folder.mkdir()
            for name in names:
                shutil.copy(f"{source}/target/debug/{name}", folder)

    # The cache must not take a name such as HEAD for the same commit tomorrow.
    whole = processes.output(["git", "rev-parse", "--verify", f"{commit}^{{commit}}"], cwd=REPOSITORY).strip()
    return cache.prepared("-".join(["release", whole[:12], *names]), build)


def earlier_release(commit: str) -> str:
    return str(earlier_programs(commit, "ottla") / "ottla")


def xtask() -> list[str]:
    """Returns the command line of `cargo xtask`."""
    return ["env", f"CARGO_MANIFEST_DIR={REPOSITORY / 'xtask'}", built("xtask")]


def bench(*arguments: str) -> str:
    """Runs `ottla-bench`, for the proofs that need raw requests."""
    server = {"OTTLA_BIN": ottla_binary()} if any("ottla" in argument.split(",") for argument in arguments) else {}
    return processes.output([built("ottla-bench"), *arguments], within_s=1800, env=os.environ | server, start_new_session=True)


def cargo_profile(binary: str) -> str:
    """Returns the profile that has built a server. What it has compiled is used again."""
    return "release" if pathlib.Path(binary).absolute().parent.name == "release" else "dev"
