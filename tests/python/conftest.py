# SPDX-License-Identifier: Apache-2.0
"""Sorts the tests into parts, lets their scripts fork from a process that has torch loaded, and gives them GPUs.

A forked script has another pid, parent and process group than its launcher sees, and torch is already imported. So
the scripts of a test marked `plain` start as a user's do, and so do all with TEST_PLAIN=1. These names lack the
prefix GG_, because a worker hides such variables from its script.
"""

import contextlib
import os
import sys
import tempfile

import gpus
import pytest
from fork_start import start_fork_server
from parts import PACKAGE_MODULES, PARTS, is_in, part_of

MARKS = (
    "long: runs in `scripts/test long`",
    "package: runs in `scripts/test-directory python`, unless it is long",
    "plain: its scripts do not fork from a server",
    "early: starts before the others, because it takes minutes",
    "gpu(count, mock_only=False): its scripts get so many GPUs",
    *(f"{part}: runs in `scripts/test {part}`" for part in PARTS),
)


def pytest_configure(config):
    for mark in MARKS:
        config.addinivalue_line("markers", mark)
    # The workers of xdist inherit the variable, and so share the servers.
    if not os.environ.get("TEST_PLAIN") and "TEST_FORK_SERVERS" not in os.environ:
        stack = contextlib.ExitStack()
        config.add_cleanup(stack.close)
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        addresses = [f"{directory}/socket-{number}" for number in range(2)]
        for address in addresses:
            stack.enter_context(start_fork_server(address))
        os.environ["TEST_FORK_SERVERS"] = os.pathsep.join(addresses)


@pytest.hookimpl(tryfirst=True)  # The option -m must see these marks.
def pytest_collection_modifyitems(items):
    for item in items:
        item.add_marker(part_of(item))
        if is_in(item, PACKAGE_MODULES):
            item.add_marker("package")
    items.sort(key=lambda item: not item.get_closest_marker("early"))


@pytest.fixture(autouse=True)
def plain_processes(request, monkeypatch):
    if request.node.get_closest_marker("plain"):
        monkeypatch.setenv("TEST_PLAIN", "1")


@pytest.fixture(autouse=True)
def no_objects_of_earlier_tests():
    """Keeps a job in this process from tracking the models and scalers that other tests have left alive."""
    if made := sys.modules.get("gossipgrad._base.made"):
        made._objects.clear()


@pytest.fixture(scope="session")
def mock_server():
    with gpus.mock_server() as variables:
        yield variables


@pytest.fixture(scope="session")
def use_gpus(request):
    """Does for a block what the mark `gpu` does for a test."""

    def use(count, mock_only=False):
        if not gpus.real_gpus():
            return gpus.on_mock(request.getfixturevalue("mock_server"), count)
        if mock_only or count > len(gpus.real_gpus()):
            needed = "the mock GPU" if mock_only else f"{count} GPUs"
            pytest.skip(f"it needs {needed}; CUDA_VISIBLE_DEVICES=-1 runs it on the mock")
        return gpus.on_real_gpus(count)

    return use


@pytest.fixture(autouse=True)
def marked_gpus(request, use_gpus, plain_processes):
    mark = request.node.get_closest_marker("gpu")
    with use_gpus(*mark.args, **mark.kwargs) if mark else contextlib.nullcontext():
        yield
