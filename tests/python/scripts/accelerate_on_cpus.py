# SPDX-License-Identifier: Apache-2.0
"""Runs the program that its arguments name, and lets Accelerate use FSDP on CPUs, where it would choose DDP."""

import runpy
import sys

from accelerate.state import AcceleratorState, DistributedType

original = AcceleratorState.__init__


def initialize(state, *args, fsdp_plugin=None, **kwargs):
    original(state, *args, fsdp_plugin=fsdp_plugin, **kwargs)
    state.fsdp_plugin = fsdp_plugin or state.__dict__.get("fsdp_plugin")
    if state.fsdp_plugin:
        state.distributed_type = DistributedType.FSDP


AcceleratorState.__init__ = initialize
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
