"""Fixtures that pytest finds as soon as the package is installed. Only a test that uses one starts a cluster."""

# The library does not depend on pytest, so a type checker may not know it.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import asyncio
import contextlib
from collections.abc import Iterator

import pytest

from . import AsyncKeyspace, Keyspace
from .testing import LocalCluster


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declares the setting of the fixtures."""
    parser.addini("tenon_nodes", "The number of nodes of the fixture tenon_cluster", default="1")


@pytest.fixture(scope="session")
def tenon_cluster(pytestconfig: pytest.Config) -> Iterator[LocalCluster]:
    """A cluster that all tests share, and that ends after the last test."""
    with LocalCluster(nodes=int(pytestconfig.getini("tenon_nodes"))) as cluster:
        yield cluster


@pytest.fixture
def tenon_keyspace_name(tenon_cluster: LocalCluster) -> Iterator[str]:
    """The name of an empty keyspace for this test alone."""
    name = tenon_cluster.create_keyspace()
    yield name
    tenon_cluster.drop_keyspace(name)


@pytest.fixture
def tenon_keyspace(tenon_cluster: LocalCluster, tenon_keyspace_name: str) -> Iterator[Keyspace]:
    """The test's keyspace, with a blocking client."""
    with tenon_cluster.client() as client:
        yield client.keyspace(tenon_keyspace_name)


@pytest.fixture
def tenon_async_keyspace(tenon_cluster: LocalCluster, tenon_keyspace_name: str) -> Iterator[AsyncKeyspace]:
    """The test's keyspace, with a client for the event loop of the test."""
    client = tenon_cluster.async_client()
    yield client.keyspace(tenon_keyspace_name)
    # `asyncio.run` would unset the event loop that another plugin keeps for later tests.
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        loop.run_until_complete(client.close())
