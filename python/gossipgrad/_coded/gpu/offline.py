# SPDX-License-Identifier: Apache-2.0
"""Compiles the kernels on a machine without a GPU. The training image's build runs this module as a check."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from typing import Any

import torch
import triton
from triton.backends.compiler import GPUTarget

from . import compile_kernels


class _Driver:
    """Has as much of a driver as Triton needs to compile. Each architecture counts as a device of its own."""

    def __init__(self, architecture: str) -> None:
        self._architecture = architecture

    def get_current_device(self) -> str:
        return self._architecture

    def get_current_stream(self, _device: str) -> int:
        return 0

    def get_current_target(self) -> GPUTarget:
        if self._architecture.startswith("sm_"):
            return GPUTarget("cuda", int(self._architecture.removeprefix("sm_")), 32)
        return GPUTarget("hip", self._architecture, 64)

    def launcher_cls(self, _source: object, _metadata: object) -> None:
        """Builds no launcher, which would need the GPU's driver."""


def compile_for(architecture: str, dtype: torch.dtype, bits: int) -> dict[str, Any]:
    """Returns the kernels for an architecture such as sm_80 or gfx942. The process cannot launch any afterwards."""
    triton.runtime.driver.set_active(_Driver(architecture))
    return compile_kernels(dtype, bits)


def _can_build_extension() -> bool:
    """Tries the C compiler with which Triton builds its launcher."""
    compiler = shutil.which(os.environ["CC"]) if "CC" in os.environ else shutil.which("gcc") or shutil.which("clang")
    if compiler is None:
        return False
    headers = sysconfig.get_config_var("INCLUDEPY")
    with tempfile.TemporaryDirectory() as directory:
        command = [compiler, "-shared", "-fPIC", f"-I{headers}", "-o", f"{directory}/empty.so", "-xc", "-"]
        return subprocess.run(command, input=b"#include <Python.h>\n", check=False).returncode == 0


if __name__ == "__main__":
    if not _can_build_extension():
        sys.exit("Triton cannot start, so GPUs would not compress: install gcc and Python's headers")
    kernels = compile_for("gfx942" if torch.version.hip else "sm_80", torch.float32, 1)
    print(f"Triton {triton.__version__} compiles the codec's kernels: {', '.join(kernels)}")
