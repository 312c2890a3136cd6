# SPDX-License-Identifier: Apache-2.0
"""What the user has asked for, and the lines that tell them what happens."""

import os
import sys

import torch.distributed as dist

from .._base.errors import LaunchError

VARIABLE = "GOSSIPGRAD_DDP"
_MODES = {"auto": ("", "auto", "1", "true", "on"), "compress": ("compress",), "off": ("off", "0", "false")}
last_said: list[str] = []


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


def say(text: str, rank: int = 0) -> None:
    """On that rank, unless it was the last thing said."""
    if dist.get_rank() == rank and last_said != [text]:
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
    last_said[:] = [text]
