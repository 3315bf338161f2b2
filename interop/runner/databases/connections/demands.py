"""The options of PostgreSQL's driver that rule out servers and logins."""
from ..tables.bench import Bench
from .certificates import error_of


def options_are_honoured_or_refused(bench: Bench) -> None:
    (bench.database.data / "pg_hba.conf").write_text("host all all all password\n")
    bench.database.restart({})
    assert not error_of(bench, "requireAuth=password&targetServerType=primary&gssEncMode=prefer")
    for option in ("requireAuth=scram-sha-256", "requireAuth=!password", "targetServerType=secondary", "gssEncMode=require"):
        assert option.partition("=")[0] in error_of(bench, option), option
    bench.database.restart({"default_transaction_read_only": "on"})
    assert "is a secondary" in error_of(bench, "targetServerType=primary")
