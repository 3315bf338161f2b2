"""`.ci/run --since` selects what can catch a change, in the graph of this repository."""
import contextlib
import io
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))

import reach  # noqa: E402

GRAPH = reach.ReachGraph()
ALL_LANES = set(GRAPH.gate["lanes"])


def selected(*changed: str) -> reach.GateSelection:
    with contextlib.redirect_stderr(io.StringIO()):
        return reach.select(GRAPH, changed)


class Reach(unittest.TestCase):
    def test_crate_reaches_its_dependents_and_their_lanes(self) -> None:
        packages, lanes = selected("crates/services/sql/src/lib.rs")
        self.assertLessEqual({"ottla-sql", "ottla-proxy", "ottla-console", "ottla-cli", "ottla-fuzz"}, packages)
        self.assertLessEqual({"sql-short", "rest-short", "stored", "promises", "tutorial"}, lanes)
        self.assertEqual((packages & {"ottla-broker", "ottla-streams"}, lanes & {"answers", "java"}), (set(), set()))

    def test_broker_reaches_every_lane_and_the_tests_that_start_one(self) -> None:
        packages, lanes = selected("crates/node/log/src/lib.rs")
        self.assertLessEqual({"ottla-log", "ottla-broker", "ottla-client", "ottla-sim"}, packages)
        self.assertEqual(lanes, ALL_LANES)

    def test_command_reaches_every_lane(self) -> None:
        self.assertEqual(selected("crates/program/tools/src/table.rs").lanes, ALL_LANES)

    def test_file_of_a_test_reaches_only_those_who_read_it(self) -> None:
        packages, lanes = selected("crates/services/sql/tests/queries/times.slt")
        self.assertEqual((packages, lanes), ({"ottla-sql", "xtask"}, {"sql-short", "promises", "book"}))

    def test_file_reaches_another_crate_that_includes_it(self) -> None:
        self.assertIn("ottla-broker", selected("crates/base/net/tests/data/ca.pem").packages)
        self.assertIn("ottla-cli", selected("crates/node/broker/tests/raw/mod.rs").packages)

    def test_runner_reaches_the_lanes_that_import_it(self) -> None:
        self.assertEqual(selected("interop/runner/stored_operators.py"), ({"xtask"}, {"stored", "book"}))
        self.assertLessEqual({"sql-short", "stored", "promises"}, selected("interop/runner/sql/site.py").lanes)
        self.assertEqual(selected("interop/runner/processes.py").lanes, ALL_LANES)
        self.assertEqual(selected(reach.DISPATCHER).lanes, ALL_LANES)

    def test_generated_file_reaches_the_test_that_compares_it(self) -> None:
        self.assertIn("ottla-cli", selected("docs/reference/apis.md").packages)
        self.assertIn("ottla-health", selected("docs/reference/findings.md").packages)
        self.assertIn("java-plugins-short", selected("crates/connect/java/host.jar").lanes)

    def test_page_reaches_the_book_and_the_lane_that_types_it(self) -> None:
        self.assertEqual(selected("docs/operate/upgrading.md"), ({"xtask"}, {"book"}))
        self.assertEqual(selected("docs/develop/sql.md").lanes, {"book", "tutorial"})

    def test_unknown_file_reaches_everything(self) -> None:
        for file in ("Cargo.lock", ".cargo/deadline", "interop/gate.toml", "interop/kafka/broker.xml", "interop/runner/deleted.py", "new.txt"):
            self.assertEqual(selected("README.md", file), (set(GRAPH.packages), ALL_LANES), file)

    def test_each_declared_path_exists(self) -> None:
        lists = [*GRAPH.gate["tests"].values(), *(lane.get("paths", []) for lane in GRAPH.gate["lanes"].values())]
        self.assertEqual([path for paths in lists for path in paths if not (reach.ROOT / path).exists()], [])
