# SPDX-License-Identifier: Apache-2.0
"""Checks the codec on one device, and times it: python -m gossipgrad._self_test.codec cuda|cpu DIRECTORY"""

from __future__ import annotations

import json
import sys
import time
from pathlib import Path

import torch

from .._base.device import device_name, select_device
from .._coded.cost import codec_seconds
from .._coded.kernels import check, kernels_for
from .._coded.mean import CodedMean, Place
from .._coded.tiles import Matrix

_BITS = 2
_MACHINES = (2, 8, 32)
_BUCKET = Matrix(2560, 2560)  # DDP's default bucket has 25 MiB.
_MIN_SECONDS = 0.2  # A shorter measurement is repeated with more buckets.
_BILLION = 10**9


def _now(device: torch.device) -> float:
    """Returns the time at which the device has finished its work."""
    if device.type == "cuda":
        torch.cuda.synchronize(device)
    return time.monotonic()


def _bucket_seconds(device: torch.device, machines: int) -> float:
    """Times one rank's share of a coded mean, with feedback. Its own messages stand in for those of the others."""
    mean = CodedMean([_BUCKET], _BITS, Place(0, machines), device)
    mean.set_feedback(True)
    gradients = torch.randn(_BUCKET.rows * _BUCKET.columns, device=device)
    output = torch.empty_like(gradients)
    for_all = mean.encode(0, gradients).expand(machines, -1).contiguous()
    for_owner = for_all[:1].repeat(machines, 1)

    def run(buckets: int) -> float:
        begin = _now(device)
        for serial in range(buckets):
            mean.encode(serial, gradients)
            if machines > 2:
                mean.answer(serial, for_owner, output)
            mean.decode(serial, for_all[None], output)
        return _now(device) - begin

    buckets = 1
    run(buckets)  # The first mean also measures its noise.
    while (seconds := run(buckets)) < _MIN_SECONDS:
        buckets *= 4
    return seconds / buckets


def main(kind: str, directory: str) -> None:
    device = select_device() if kind == "cuda" else torch.device(kind)
    begin = _now(device)
    if kind == "cuda":
        from .._coded.gpu import compile_kernels

        compile_kernels(torch.float32, _BITS)
    compile_seconds = _now(device) - begin
    check(kernels_for(device), device, torch.float32, _BITS)
    times = [
        {
            "machines": machines,
            "measured": 1000 * _bucket_seconds(device, machines) * _BILLION / (_BUCKET.rows * _BUCKET.columns),
            "estimated": 1000 * codec_seconds(kind, _BILLION, machines, 1),
        }
        for machines in _MACHINES
    ]
    result = {"device": device_name(device), "bits": _BITS, "compile_seconds": compile_seconds, "ms_per_billion": times}
    Path(directory, "0.json").write_text(json.dumps(result))


if __name__ == "__main__":
    main(*sys.argv[1:])
