# SPDX-License-Identifier: Apache-2.0
"""Forecasts the time that the codec adds to a step.

A GPU's figures fit the middle of the estimates for an A100 with DDP's default buckets
(bench/coded/README.md#the-codec-on-a-gpu).
"""

# All are seconds for one value. A machine's ranks divide the shared work, and each of them does the repeated work.
_CPU_SHARED = 10e-9
_GPU_SHARED = 13e-12
_GPU_REPEATED = 11e-12
_OWNER_SHARED = 3.5e-12
_OWNER_REPEATED = 6e-12
_FURTHER_SENDER = 0.15e-12

# With more machines, an owner's part is too small to fill the GPU, so each further sender adds time.
_MAX_FILLING_MACHINES = 32


def codec_seconds(device_type: str, values: int, machines: int, machine_ranks: int) -> float:
    """Returns the seconds that one rank spends on the coded mean of so many values."""
    if device_type != "cuda":
        return _CPU_SHARED * values / machine_ranks
    value_seconds = _GPU_SHARED / machine_ranks + _GPU_REPEATED
    if machines > 2:  # Two machines need no owners.
        value_seconds += _OWNER_SHARED / machine_ranks + _OWNER_REPEATED
        value_seconds += _FURTHER_SENDER * max(0, machines - _MAX_FILLING_MACHINES)
    return value_seconds * values
