# SPDX-License-Identifier: Apache-2.0
"""Forecasts the time that the codec adds to a step."""

_CPU_VALUE_SECONDS = 10e-9
_GPU_VALUE_SECONDS = 0.1e-9


def codec_seconds(device_type: str, values: int, machines: int, machine_ranks: int) -> float:
    """Returns the seconds that one rank spends on the coded mean of so many values."""
    return (_GPU_VALUE_SECONDS if device_type == "cuda" else _CPU_VALUE_SECONDS) * values / machine_ranks
