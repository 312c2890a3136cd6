# SPDX-License-Identifier: Apache-2.0
"""Gives the tests' scripts GPUs: the machine's own, or else those of the mock in tests/support/mock_cuda.

As a program, it runs its arguments on the mock, and fails on a finding. `tests/python/run --mock` starts it.
"""

import contextlib
import fcntl
import functools
import importlib.metadata
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

from fork_start import start_fork_server

ROOT = Path(__file__).resolve().parents[2]
COMMON = {"TEST_DEVICE": "cuda", "GLOO_SOCKET_IFNAME": "lo", "NCCL_SOCKET_IFNAME": "lo"}


@functools.cache
def real_gpus():
    """Returns the entries of CUDA_VISIBLE_DEVICES that the tests may use."""
    if not any(Path("/dev").glob("nvidia[0-9]*")):
        return []
    visible = os.environ.get("TEST_GPUS", "0")
    command = [sys.executable, "-I", "-c", "import torch; print(torch.cuda.device_count())"]
    count = subprocess.check_output(command, env=os.environ | {"CUDA_VISIBLE_DEVICES": visible}, timeout=300)
    return visible.split(",")[: int(count)]


def build_mock():
    """Returns the directory of the mock's libraries, after bringing them up to date."""
    directory = Path("build/mock-cuda", importlib.metadata.version("torch"))
    (ROOT / directory).mkdir(parents=True, exist_ok=True)
    command = ["make", "-sj2", "-f", "tests/support/mock_cuda/Makefile", f"PYTHON={sys.executable}", f"OUT={directory}"]
    with open(ROOT / directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(command, cwd=ROOT, check=True, timeout=1200)
    return ROOT / directory


@contextlib.contextmanager
def mock_server():
    """Yields the variables with which a Python program forks from a server that has the mock loaded."""
    build = str(build_mock())
    variables = {"MOCK_CUDA_BUILD": build, "TRITON_LIBCUDA_PATH": build, "TORCH_DISABLE_NATIVE_JIT": "1"}
    with contextlib.ExitStack() as stack:
        if not (address := os.environ.get("TEST_MOCK_SERVER")):
            address = stack.enter_context(tempfile.TemporaryDirectory()) + "/socket"
            # A library that found a GPU at its import would start CUDA, which no forked process could use then.
            stack.enter_context(start_fork_server(address, **variables, TEST_PLAIN="1", CUDA_VISIBLE_DEVICES="-1"))
        yield variables | {"TEST_FORK_SERVERS": address}


class Findings(AssertionError):
    """Has the mistakes that the mock has reported."""


@contextlib.contextmanager
def on_mock(server_variables, count):
    """Gives the programs that start inside the block so many GPUs. Its end raises the findings, if there are any."""
    with tempfile.TemporaryDirectory() as directory:
        own = {"MOCK_CUDA_DIRECTORY": directory, "CUDA_VISIBLE_DEVICES": ",".join(map(str, range(count)))}
        try:
            with mock.patch.dict(os.environ, COMMON | server_variables | own):
                yield
        finally:
            if findings := "".join(file.read_text() for file in Path(directory).glob("findings*")):
                raise Findings(findings)


def excuse(pattern):
    """Drops the mock's findings so far whose text and stack match. This is for mistakes of torch's own."""
    if "MOCK_CUDA_DIRECTORY" not in os.environ:
        return
    for file in Path(os.environ["MOCK_CUDA_DIRECTORY"]).glob("findings-*"):
        findings = re.split("(?=mock CUDA: )", file.read_text())
        file.write_text("".join(each for each in findings if not re.search(pattern, each)))


def on_real_gpus(count):
    """Gives the programs that start inside the block so many of the machine's GPUs."""
    return mock.patch.dict(os.environ, COMMON, CUDA_VISIBLE_DEVICES=",".join(real_gpus()[:count]), TEST_PLAIN="1")


if __name__ == "__main__":
    with mock_server() as variables, on_mock(variables, 8):
        sys.exit(subprocess.call(sys.argv[1:]))
