# SPDX-License-Identifier: Apache-2.0
"""What the user has asked for, and the lines that tell them what happens."""

import functools
import os
import sys

import torch.distributed as dist

from .._base.errors import LaunchError

VARIABLE = "GOSSIPGRAD_DDP"
_MODES = {"auto": ("", "auto", "1", "true", "on"), "compress": ("compress",), "off": ("off", "0", "false")}


class Obstacle(Exception):
    """Why the program must use DDP's all-reduce. It never reaches the program."""


def mode() -> str:
    given = os.environ.get(VARIABLE, "")
    for name, spellings in _MODES.items():
        if given.strip().lower() in spellings:
            return name
    raise LaunchError(f"{VARIABLE} must be auto, compress or off, not {given!r}")


def is_job() -> bool:
    """Whether a worker of a cluster has started the program."""
    return "GOSSIPGRAD_DDP_JOB" in os.environ


@functools.cache
def say(text: str, rank: int = 0) -> None:
    """Once, on that rank."""
    if dist.get_rank() == rank:
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
