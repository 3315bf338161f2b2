"""Everything that is fetched or built once: jars, virtual environments, the Go lane, classes of the Java programs."""
import fcntl
import hashlib
import importlib
import os
import pathlib
import re
import shutil
import sys
from collections.abc import Sequence

from . import processes

INTEROP = pathlib.Path(__file__).resolve().parent.parent

# `.python-version` names 3.14 because PyIceberg and lz4, which kafka-python needs, have no wheels for Python 3.15.
PYTHON_CLIENTS = {
    "python": ["kafka-python[crc32c,lz4,snappy,zstd]==3.0.13"],
    "librdkafka": ["confluent-kafka==2.16.2"],
    "registry": ["confluent-kafka[avro,json,protobuf]==2.16.2", "requests==2.34.2"],
    "aiokafka": ["aiokafka==0.15.0"],
    "schemathesis": ["schemathesis==4.32.5"],
    # PyPI has this extension for no later DuckDB.
    "tpch": ["duckdb==1.5.5", "duckdb-extension-tpch==1.5.5"],
}


# Java programs that live for seconds need much less CPU with these options. In lanes that measure, `peer.use` replaces them.
QUICK_START = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
# Maven and javac use the system's JDK, because the JDK of the lanes that measure lacks the system's certificates.
SYSTEM_JAVA = {"PATH": os.environ["PATH"], "JAVA_HOME": os.environ.get("JAVA_HOME", "")}
# The heap of a main class, where it overrides that of the lane.
HEAPS: dict[str, list[str]] = {}
# All lanes share the compiled classes, whichever JDK has made them.
JAVAC = ["javac", *(f"-J{option}" for option in QUICK_START), "--release", "25", "-nowarn", "-proc:none"]
# Compiling every module would be most of the time of an installation. Those that are imported are compiled into `_bytecode`.
# Under a Python without its wheels, DuckDB must fail at once instead of compiling for an hour.
PIP_INSTALL = ["-q", "--disable-pip-version-check", "install", "--no-compile", "--only-binary=duckdb"]


def folder() -> pathlib.Path:
    """Where fetched and built things stay between runs."""
    path = pathlib.Path(os.environ.get("OTTLA_CACHE") or pathlib.Path.home() / ".cache" / "ottla")
    path.mkdir(parents=True, exist_ok=True)
    return path


# Releases of Apache Kafka that were asked for in place of those in `kafka/`.
RELEASES = {}


def release(kind: str) -> str:
    """The release of Apache Kafka's `broker` or `tools`."""
    pom = (INTEROP / "kafka" / f"{kind}.xml").read_text()
    return RELEASES.get(kind) or re.search("<kafka.version>(.*)</kafka.version>", pom)[1]


def jars(kind):
    """Classpath of Apache Kafka's `broker` or `tools`, each with the classes of its own release."""
    pom = INTEROP / "kafka" / f"{kind}.xml"
    asked = f"{RELEASES[kind]}-" if kind in RELEASES else ""
    name = f"jars-{kind}-{asked}{_digest([pom])}"
    target = _made(name, f"fetching Apache Kafka {release(kind)} ({kind})", lambda partial: _install(
        ["mvn", "-q", "-B", "-f", str(pom), f"-Dkafka.version={release(kind)}", "dependency:copy-dependencies",
         f"-DoutputDirectory={partial}", "-DincludeScope=runtime"]))
    return f"{target}/*"


def java(kind, main, *arguments, heap="512m", options=()):
    """Command line that runs a class of Apache Kafka's `broker` or `tools` quietly."""
    log4j = INTEROP / "kafka" / "log4j2.properties"
    sizes = HEAPS.get(main, [f"-Xmx{heap}", "-Xms32m"])
    return ["java", *sizes, *QUICK_START, *options, f"-Dlog4j2.configurationFile={log4j}",
            "-cp", jars(kind), main, *arguments]


def classes(directory, kind):
    """Classpath of Apache Kafka's jars of a kind and the Java programs in a directory, compiled when their sources changed."""
    sources = sorted(directory.glob("*.java"))
    classpath = jars(kind)
    target = _made(f"classes-{directory.name}-{_digest(sources)}", f"compiling {directory.name} with javac", lambda partial: _install(
        [*JAVAC, "-cp", classpath, "-d", str(partial), *map(str, sources)]))
    return f"{classpath}:{target}"


def project_classes(directory: pathlib.Path) -> str:
    """Classpath of the Java programs in a directory and of the libraries in its pom.xml."""
    pom = directory / "pom.xml"
    sources = sorted(directory.glob("*.java"))
    libraries = _made(f"jars-{directory.parent.name}-{_digest([pom])}", f"fetching the libraries of {pom}", lambda partial: _install(
        ["mvn", "-q", "-B", "-f", str(pom), "dependency:copy-dependencies", f"-DoutputDirectory={partial}"]))
    target = _made(f"classes-{directory.parent.name}-{_digest([pom, *sources])}", f"compiling {directory} with javac", lambda partial: _install(
        [*JAVAC, "-cp", f"{libraries}/*", "-d", str(partial), *map(str, sources)]))
    return f"{libraries}/*:{target}"


def java_program(directory: pathlib.Path, main: str, kind: str = "broker", options: Sequence[str] = ()) -> list[str]:
    """Command line that runs one of our own Java programs on Apache Kafka's jars."""
    log4j = INTEROP / "kafka" / "log4j2.properties"
    return ["java", "-Xmx512m", *QUICK_START, *options, f"-Dlog4j2.configurationFile={log4j}",
            "-cp", classes(directory, kind), main]


def python_program(client, source):
    """Command line that runs a Python lane in the virtual environment of its client."""
    requirements = PYTHON_CLIENTS[client]

    def install(partial):
        _install([sys.executable, "-m", "venv", "--without-pip", str(partial)])
        _install([sys.executable, "-m", "pip", "--python", str(partial / "bin" / "python"), *PIP_INSTALL, *requirements])

    target = _made(f"python-{client}-{_digest_text(' '.join([*requirements, sys.version]))}", f"installing {' '.join(requirements)}", install)
    # -E ignores PYTHONDONTWRITEBYTECODE, with which every start would compile the modules again.
    return [str(target / "bin" / "python"), "-Eu", f"-Xpycache_prefix={_bytecode()}", str(source)]


def python_module(name, requirement):
    """Imports a module of a package that the runner itself uses."""
    target = _made(f"module-{name}-{_digest_text(requirement + sys.version)}", f"installing {requirement}", lambda partial: _install(
        [sys.executable, "-m", "pip", *PIP_INSTALL, "--target", str(partial), requirement]))
    if str(target) not in sys.path:
        sys.path.append(str(target))
    sys.pycache_prefix = _bytecode()
    sys.dont_write_bytecode = False
    return importlib.import_module(name)


def conda_package(package, parent=None):
    """Folder of a package of conda-forge, in the cache or in `parent`."""
    name = f"conda-{package.replace('=', '-')}"
    # A conda environment cannot be moved, so a file beside it marks it as complete.
    target = (parent or folder()) / name

    def install(partial):
        if not shutil.which("micromamba"):
            raise SystemExit(f"{package} comes from conda-forge: install micromamba")
        _install(["micromamba", "create", "-q", "-y", "-p", str(target), "-c", "conda-forge", package])
        partial.touch()

    marker = f"{name}-{_digest_text(str(target))}.complete"
    if not target.exists():
        (folder() / marker).unlink(missing_ok=True)
    _made(marker, f"installing {package}", install)
    return target


def debian_packages(*packages):
    """Folder with the files of Debian's packages, which are unpacked but not installed."""
    def unpack(partial):
        state = partial / "apt"
        (state / "partial").mkdir(parents=True)
        apt = ["apt-get", "-q", "-o", f"Dir::State::Lists={state}", "-o", f"Dir::Cache={state}"]
        _install([*apt, "update"])
        _install([*apt, "download", *packages], cwd=state)
        for package in state.glob("*.deb"):
            _install(["dpkg", "-x", str(package), str(partial)])
        shutil.rmtree(state)

    return _made(f"debian-{packages[0]}-{_digest_text(' '.join(packages))}", f"fetching {packages[0]}", unpack)


def debian_program(program: str, package: str) -> None:
    """Installs a package of Debian on this machine if its program is missing. That needs root."""
    if not shutil.which(program):
        # Lanes run side by side, and apt refuses to run twice at once.
        with (folder() / "apt-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            _announce(f"installing {package}")
            _install(["apt-get", "-q", "update"])
            _install(["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-qy", "install", "--no-install-recommends", package])


def prepared(name, make):
    """A folder that `make` writes once, at the path that it is given."""
    return _made(name, f"preparing {name}", make)


def go_program(directory):
    """Path of the Go lane's binary, built when its sources changed."""
    sources = sorted(directory.glob("*.go")) + [directory / "go.mod", directory / "go.sum"]
    target = _made(f"go-{directory.parent.name}-{directory.name}-{_digest(sources)}", f"building {directory.name} with Go",
                   lambda partial: _install(["go", "build", "-mod=readonly", "-o", str(partial), "."], cwd=directory))
    return [str(target)]


def node_program(directory, main):
    """Command line that runs a JavaScript program, its packages installed when their list changed."""
    packages = directory / "package.json"

    def install(partial):
        partial.mkdir()
        for source in (packages, directory / main):
            (partial / source.name).write_text(source.read_text())
        _install(["npm", "install", "--silent", "--no-audit", "--no-fund"], cwd=partial)

    target = _made(f"node-{directory.name}-{_digest([packages, directory / main])}",
                   f"installing packages of {directory.name} with npm", install)
    return ["node", str(target / main)]


def _made(name, doing, make):
    """Path of `name` in the cache. If it is not there, `make` writes it to another path first; of several runs only one does."""
    target = folder() / name
    if not target.exists():
        # Names begin with their kind. Two runs of Maven or micromamba would share downloads, but different kinds share nothing.
        with (folder() / f"lock-{name.partition('-')[0]}").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not target.exists():
                _announce(doing)
                partial = folder() / f"{name}.partial"
                if partial.is_dir():
                    shutil.rmtree(partial)
                make(partial)
                partial.rename(target)
    return target


def _bytecode() -> str:
    return str(folder() / "bytecode")


def _digest(paths):
    return _digest_text("".join(path.read_text() for path in paths))


def _digest_text(text):
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def _announce(text):
    print(f"     … {text}", file=sys.stderr, flush=True)


def _install(command, cwd=None):
    maven = " ".join([*QUICK_START, os.environ.get("MAVEN_OPTS", "")])
    processes.output(command, within_s=processes.BUILD_S, cwd=cwd, env=os.environ | SYSTEM_JAVA | {"MAVEN_OPTS": maven})
