"""The plug-in for pytest, which loads it by its entry point."""
import sys
from collections.abc import Iterator

import pytest

from . import Cluster, start


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "ottla(nodes=1, settings=None): the options of the fixture ottla")


@pytest.fixture
def ottla(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """An empty Kafka cluster for this test. `@pytest.mark.ottla(nodes=3, settings={...})` changes it."""
    marker = request.node.get_closest_marker("ottla")
    with start(*marker.args, **marker.kwargs) if marker else start() as cluster:
        yield cluster
    # pytest shows this if the test has failed.
    sys.stderr.write(cluster.log())
