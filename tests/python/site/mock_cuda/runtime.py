# SPDX-License-Identifier: Apache-2.0
"""Loads the mock of CUDA and NCCL ahead of torch's own libraries, and wraps the functions of python_api.cc."""

import ctypes
import os
import sys
from ctypes import c_bool, c_char_p, c_double, c_int64, c_size_t, c_void_p
from pathlib import Path

assert "torch" not in sys.modules, "torch has loaded the real CUDA runtime"
BUILD = Path(os.environ["MOCK_CUDA_BUILD"])
ADDRESS_BITS = 48  # As in memory.h.
HOST_MASK = (1 << ADDRESS_BITS) - 1

library = ctypes.PyDLL(BUILD / "libcuda.so.1", ctypes.RTLD_GLOBAL)
library.mock_count.restype = c_int64
library.mock_count.argtypes = c_char_p, c_int64
library.mock_launch.restype = c_double
library.mock_launch.argtypes = c_void_p, c_double
library.mock_use.argtypes = c_void_p, c_void_p, c_size_t, c_bool, c_char_p
library.mock_use_on_host.argtypes = c_void_p, c_size_t, c_char_p
library.mock_send_clock.argtypes = (c_int64,)
library.mock_receive_clock.argtypes = (c_int64,)

import torch  # noqa: E402


def count(name, added=0):
    """Returns a counter of this process."""
    return library.mock_count(name.encode(), added)


def report(kind, text):
    """Records a finding, which fails the test."""
    library.mock_report(kind.encode(), text.encode())


def _stream():
    return torch._C._cuda_getCurrentRawStream(torch.cuda.current_device())


def compute_for(seconds):
    """Launches an operation that keeps the current stream busy for that long, but not the host. Returns its end."""
    return library.mock_launch(_stream(), seconds)


def use(address, size, writes, name):
    """Notes that the current stream's last operation uses those bytes."""
    if size and address >> ADDRESS_BITS != torch.cuda.current_device() + 1:
        report("fault", f"{name} uses memory of another device")
    library.mock_use(_stream(), address, size, writes, name.encode())


def use_on_host(tensor, name):
    """Reports a race unless this thread has waited for all copies to and from that pinned tensor."""
    library.mock_use_on_host(tensor.data_ptr(), tensor.nbytes, name.encode())
