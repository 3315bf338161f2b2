"""PostgreSQL, MySQL and MariaDB as processes, each on a free port and in a temporary folder."""
import abc
import contextlib
import os
import pathlib
import shutil
import signal
import tempfile
from typing import Any, ClassVar, Self

from .. import cache, processes
from ..connect.worker import Settings
from ..processes import Process
from ..servers import free_ports

IS_ROOT = os.geteuid() == 0


class Database(abc.ABC):
    """A server with one database and one user that may do everything. It runs during a `with` block."""

    USER, PASSWORD, DATABASE = "ottla", "secret", "shop"
    # The word behind `jdbc:`.
    SCHEME: str
    DEFAULTS: ClassVar[Settings]
    # The signal for a clean shutdown that does not wait for clients.
    STOP: signal.Signals
    # The user of the processes, if it is not the caller.
    OWNER: str | None = None

    def __init__(self, logs: pathlib.Path, settings: Settings | None = None) -> None:
        (self.port,) = free_ports(1)
        self.settings = self.DEFAULTS | (settings or {})
        self.log = logs / f"{self.SCHEME}-{self.port}.log"
        self.url = f"jdbc:{self.SCHEME}://127.0.0.1:{self.port}/{self.DATABASE}"
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"ottla-{self.SCHEME}-"))
        self.data = self.folder / "data"
        self.process: Process | None = None
        self._connection: Any = None
        if self.OWNER:
            shutil.chown(self.folder, self.OWNER)

    def __enter__(self) -> Self:
        try:
            if not self.data.exists():
                self._create()
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def start(self) -> None:
        """Returns when the server accepts logins."""
        self.process = Process(self._command(), self.log, cwd=self.folder, user=self.OWNER, env=self._environment())

        def is_ready() -> bool:
            with contextlib.suppress(self.driver().Error):
                return bool(self.sql("select 1"))
            return False

        self.process.until("the database accepts logins", is_ready, pause_s=0.2)

    def stop(self) -> None:
        self._end(self.STOP)

    def kill(self) -> None:
        """Ends the server without a checkpoint, as a crash does."""
        self._end(signal.SIGKILL)

    def restart(self, settings: Settings | None = None) -> None:
        self.stop()
        self.settings |= settings or {}
        self.start()

    def sql(self, text: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Runs statements on a connection that is kept, and returns the rows of the last one."""
        self._connection = self._connection or self.connect()
        with self._connection.cursor() as cursor:
            cursor.execute(text, parameters or None)
            while True:
                rows = list(cursor.fetchall()) if cursor.description else []
                if not cursor.nextset():
                    return rows

    @abc.abstractmethod
    def connect(self, database: str | None = None) -> Any:
        """Returns a new connection of Python's DB-API that commits each statement."""

    @abc.abstractmethod
    def driver(self) -> Any:
        """Returns the module of Python's DB-API."""

    @abc.abstractmethod
    def _create(self) -> None: ...

    @abc.abstractmethod
    def _command(self) -> list[str]: ...

    def _environment(self) -> Settings:
        return dict(os.environ)

    def _run(self, command: list[str], input_text: str = "") -> str:
        return processes.output(command, input_text, cwd=self.folder, user=self.OWNER, env=self._environment())

    def _end(self, how: signal.Signals) -> None:
        if self._connection:
            with contextlib.suppress(self.driver().Error):
                self._connection.close()
        self._connection = None
        if self.process:
            self.process.stop(how)
        self.process = None


class Postgres(Database):
    SCHEME = "postgresql"
    PACKAGE = "postgresql=18"
    DEFAULTS: ClassVar[Settings] = {"wal_level": "logical", "fsync": "off", "shared_buffers": "64MB", "jit": "off", "timezone": "UTC",
                "max_parallel_workers_per_gather": "0", "dynamic_shared_memory_type": "mmap"}
    STOP = signal.SIGINT
    # PostgreSQL refuses to run as root.
    OWNER = "nobody" if IS_ROOT else None

    def connect(self, database: str | None = None) -> Any:
        return self.driver().connect(host="127.0.0.1", port=self.port, user=self.USER, password=self.PASSWORD,
                                     dbname=database or self.DATABASE, autocommit=True, prepare_threshold=None)

    def driver(self) -> Any:
        return cache.python_module("psycopg", "psycopg[binary]==3.3.*")

    def kill(self) -> None:
        # This signal also ends the server's children.
        self._end(signal.SIGQUIT)

    def program(self, name: str, *arguments: str) -> str:
        """Returns the output of one of PostgreSQL's tools, which is logged in to this server."""
        return self._run([self._path(name), *arguments])

    def standby(self, settings: Settings | None = None) -> "Postgres":
        """Returns a server that follows this one once it is started."""
        standby = Postgres(self.log.parent, settings)
        self.program("pg_basebackup", "-D", str(standby.data), "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
        return standby

    def _create(self) -> None:
        self.program("initdb", "-U", self.USER, "--auth=scram-sha-256", "--pwfile", str(self._password_file()), "-E", "UTF8",
                     "--no-locale", "--no-sync")
        self._run([self._path("postgres"), "--single", "-F", "postgres"], f"create database {self.DATABASE}\n")

    def _password_file(self) -> pathlib.Path:
        file = self.folder / "password"
        file.write_text(self.PASSWORD)
        file.chmod(0o644)
        return file

    def _command(self) -> list[str]:
        settings = {"listen_addresses": "127.0.0.1", "unix_socket_directories": ""} | self.settings
        return [self._path("postgres"), *(f"--{name}={value}" for name, value in settings.items())]

    def _environment(self) -> Settings:
        return {"PGDATA": str(self.data), "PGHOST": "127.0.0.1", "PGPORT": str(self.port), "PGUSER": self.USER,
                "PGPASSWORD": self.PASSWORD, "PGDATABASE": self.DATABASE, "PATH": os.defpath}

    @classmethod
    def programs(cls) -> pathlib.Path:
        """Returns the folder of PostgreSQL's programs."""
        # No other user can read root's cache.
        parent = pathlib.Path("/var/cache/ottla") if IS_ROOT else None
        return pathlib.Path(cache.conda_package(cls.PACKAGE, parent)) / "bin"

    def _path(self, program: str) -> str:
        return str(self.programs() / program)


class MySql(Database):
    SCHEME = "mysql"
    PACKAGE = "mysql-server=8.4"
    COMMON: ClassVar[Settings] = {"server_id": "1", "log_bin": "binlog", "binlog_row_metadata": "FULL", "sync_binlog": "0",
              "innodb_flush_log_at_trx_commit": "2", "innodb_buffer_pool_size": "64M", "innodb_use_native_aio": "OFF",
              "performance_schema": "OFF", "skip_name_resolve": "ON", "default_time_zone": "+00:00"}
    DEFAULTS = COMMON | {"mysqlx": "OFF", "innodb_redo_log_capacity": "32M", "innodb_doublewrite": "OFF",
                         "innodb_log_writer_threads": "OFF"}
    STOP = signal.SIGTERM
    FIRST_STATEMENTS = (f"set sql_log_bin = 0;\nflush privileges;\ncreate database {Database.DATABASE} character set utf8mb4;\n"
                        f"create user {Database.USER} identified by '{Database.PASSWORD}';\n"
                        f"grant all on *.* to {Database.USER} with grant option;\n")

    def connect(self, database: str | None = None) -> Any:
        several_statements = 1 << 16
        return self.driver().connect(host="127.0.0.1", port=self.port, user=self.USER, password=self.PASSWORD,
                                     database=database or self.DATABASE, autocommit=True, client_flag=several_statements)

    def driver(self) -> Any:
        return cache.python_module("pymysql", "PyMySQL[rsa]==1.2.*")

    def _create(self) -> None:
        # Initialising takes many seconds, so it is done once. The server must be installed before the cache is locked.
        self._server()
        shutil.copytree(cache.prepared(f"data-{self.PACKAGE.replace('=', '-')}", self._initialise), self.data)

    def _initialise(self, data: pathlib.Path) -> None:
        statements = self.folder / "first.sql"
        statements.write_text(self.FIRST_STATEMENTS)
        self._run([*self._server(), "--initialize-insecure", f"--datadir={data}", f"--init-file={statements}",
                   "--loose_innodb_redo_log_capacity=32M", "--innodb_use_native_aio=OFF"])
        # Each copy gets a server UUID of its own.
        (data / "auto.cnf").unlink()

    def _command(self) -> list[str]:
        settings = {"datadir": self.data, "port": self.port, "bind_address": "127.0.0.1", "socket": self.folder / "socket",
                    "tmpdir": self.folder} | self.settings
        return [*self._server(), *(f"--{name}={value}" for name, value in settings.items())]

    def _server(self) -> list[str]:
        return [str(cache.conda_package(self.PACKAGE) / "bin" / "mysqld"), "--no-defaults", *(["--user=root"] * IS_ROOT)]


class EarlyMySql(MySql):
    """A release whose binlog has no sign for a YEAR."""

    PACKAGE = "mysql-server=8.0.20"
    DEFAULTS = MySql.COMMON | {"mysqlx": "OFF"}


class MariaDb(MySql):
    SCHEME = "mariadb"
    PACKAGE = "mariadb-server"
    DEFAULTS = MySql.COMMON | {"binlog_format": "ROW", "innodb_log_file_size": "32M", "character_set_server": "utf8mb4"}

    def _initialise(self, data: pathlib.Path) -> None:
        data.mkdir()
        scripts = self._root() / "usr/share/mysql"
        tables = [(scripts / f"mysql_{name}.sql").read_text() for name in ("system_tables", "performance_tables", "system_tables_data")]
        first = "create database mysql;\nuse mysql;\nset @auth_root_socket = null;\n"
        self._run([*self._server(), "--bootstrap", f"--datadir={data}", "--innodb_log_file_size=32M", "--innodb_use_native_aio=OFF"],
                  "".join([first, *tables, self.FIRST_STATEMENTS]))

    def _server(self) -> list[str]:
        root = self._root()
        return [str(root / "usr/sbin/mariadbd"), "--no-defaults", f"--basedir={root}/usr", *(["--user=root"] * IS_ROOT)]

    def _environment(self) -> Settings:
        return os.environ | {"LD_LIBRARY_PATH": ":".join(map(str, self._root().glob("usr/lib/*-linux-gnu")))}

    def _root(self) -> pathlib.Path:
        return pathlib.Path(cache.debian_packages(self.PACKAGE, "mariadb-server-core", "libaio1", "libnuma1", "liburing2"))
