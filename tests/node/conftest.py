# SPDX-License-Identifier: Apache-2.0
"""All tests share one cluster, and those of runs share the coordinator that the guide installs."""

import pytest
from nodes import two_nodes
from user import User

pytest.register_assert_rewrite("runs")


@pytest.fixture(scope="session")
def plane():
    with two_nodes() as cluster:
        yield cluster


@pytest.fixture(scope="session")
def connected_user(plane):
    user = User(plane)
    with user.with_coordinator():
        yield user


@pytest.fixture
def user(connected_user):
    """Removes the test's runs afterwards. pytest shows their state after a failure."""
    yield connected_user
    report = connected_user.run("""
        kubectl get -n training jobs,pods -o wide
        kubectl logs -n training -l app.kubernetes.io/component=run --prefix --tail=30 || true
        ggctl get events | tail -n 30
        helm list -n training --short | grep -vx gossip | xargs -r helm uninstall -n training
        kubectl delete -n training jobs --all
        kubectl wait -n training pods -l batch.kubernetes.io/job-name --for=delete --timeout=3m""")
    print(report)
