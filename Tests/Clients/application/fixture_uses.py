"""The tests of an application, which packages.py runs with pytest and the installed library."""

import asyncio

import pytest


@pytest.mark.parametrize("turn", [1, 2])
def test_both_clients_share_a_keyspace_that_no_other_test_has(tenon_keyspace, tenon_async_keyspace, turn) -> None:
    assert tenon_keyspace.add("count", turn) == turn
    assert asyncio.run(tenon_async_keyspace.add("count", turn)) == 2 * turn


def test_three_nodes_outlast_a_kill(tenon_cluster, tenon_keyspace) -> None:
    assert len(tenon_cluster.endpoints) == 3
    tenon_cluster.run("cluster", "kill", "n1")
    assert tenon_keyspace.add("count", 1) == 1
