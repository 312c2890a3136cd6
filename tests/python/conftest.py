# SPDX-License-Identifier: Apache-2.0
"""Lets the tests' scripts fork from a process that has torch loaded, and gives them GPUs.

A forked script has another pid and parent than its launcher sees. So the scripts of a test marked `plain` or `long`
start as a user's do, and so do all with TEST_PLAIN=1. With an empty TEST_PLAIN, all fork. These names lack the
prefix GG_, because a worker hides such variables from its script. On the mock GPU, long tests fork too.
"""

import contextlib
import os

import gpus
import pytest
from fork_start import start_fork_server


def pytest_configure(config):
    config.addinivalue_line("markers", "long: runs in `scripts/test long`")
    config.addinivalue_line("markers", "plain: its scripts do not fork from a server")
    config.addinivalue_line("markers", "gpu(count, mock_only=False): its scripts get so many GPUs")


@pytest.fixture(scope="session", autouse=True)
def fork_servers(request, tmp_path_factory):
    uses_cpu = not all(item.get_closest_marker("gpu") for item in request.session.items)
    with contextlib.ExitStack() as stack:
        if uses_cpu and not os.environ.get("TEST_PLAIN") and "TEST_FORK_SERVERS" not in os.environ:
            addresses = [str(tmp_path_factory.mktemp("fork") / "socket") for _ in range(2)]
            for address in addresses:
                stack.enter_context(start_fork_server(address))
            os.environ["TEST_FORK_SERVERS"] = os.pathsep.join(addresses)
        yield


@pytest.fixture(autouse=True)
def plain_processes(request, monkeypatch):
    marks = {mark.name for mark in request.node.iter_markers()}
    is_marked = "plain" in marks or ("long" in marks and "gpu" not in marks)
    if is_marked and "TEST_PLAIN" not in os.environ:
        monkeypatch.setenv("TEST_PLAIN", "1")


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
