# SPDX-License-Identifier: Apache-2.0
"""What the user has asked for, and the lines that tell them what happens."""

from __future__ import annotations

import os
import sys

import torch.distributed as dist

from .._base.errors import LaunchError
from .._coded.tiles import WIDTHS

VARIABLE = "GOSSIPGRAD_DDP"
COPY_VARIABLE = "GOSSIPGRAD_WEIGHT_COPY"
RESUME_VARIABLE = "GOSSIPGRAD_RESUME"
INDEPENDENT_VARIABLE = "GOSSIPGRAD_INDEPENDENT"
WORLD_VARIABLE = "GOSSIPGRAD_WORLD"
_MODES = {"auto": ("", "auto", "1", "true", "on"), "compress": ("compress",), "off": ("off", "0", "false")}
last_said: list[str] = []


class Unavailable(Exception):
    """Says why compression or the daemons cannot be used. It never reaches the program."""


def mode() -> str:
    given = os.environ.get(VARIABLE, "")
    for name, spellings in _MODES.items():
        if given.strip().lower() in spellings:
            return name
    raise LaunchError(f"{VARIABLE} must be auto, compress or off, not {given!r}")


def is_on(variable: str) -> bool:
    """Returns the value of a switch, which is off by default."""
    given = os.environ.get(variable, "")
    if given.strip().lower() in ("", *_MODES["off"]):
        return False
    if given.strip().lower() not in ("1", "true", "on"):
        raise LaunchError(f"{variable} must be 0 or 1, not {given!r}")
    return True


def fixed_bits() -> int | None:
    """Returns the bits of a coded value, if the user has chosen them."""
    given = os.environ.get("GOSSIPGRAD_BITS", "")
    if given.strip().lower() in ("", "auto"):
        return None
    if given.strip() not in map(str, WIDTHS):
        raise LaunchError(f"GOSSIPGRAD_BITS must be 1, 2, 4, 8 or auto, not {given!r}")
    return int(given)


def copy_place() -> str:
    """Returns where the user wants the copy of FSDP's weights."""
    given = os.environ.get(COPY_VARIABLE, "")
    place = given.strip().lower() or "auto"
    if place not in ("auto", "device", "host", "off"):
        raise LaunchError(f"{COPY_VARIABLE} must be auto, device, host or off, not {given!r}")
    return place


def wants_relay() -> bool:
    """Returns whether the workers are to carry the coded gradients."""
    settings = ("GOSSIPGRAD_SET", "GOSSIPGRAD_JOB", "GOSSIPGRAD_WORKER_FLAGS")
    return is_job() or any(os.environ.get(name, "").strip() for name in settings)


def is_job() -> bool:
    """Whether a worker of a cluster has started the program."""
    return "GOSSIPGRAD_DDP_JOB" in os.environ


def say(text: str, rank: int = 0) -> None:
    """On that rank, unless it was the last thing said."""
    if dist.get_rank() == rank and last_said != [text]:
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
    last_said[:] = [text]
