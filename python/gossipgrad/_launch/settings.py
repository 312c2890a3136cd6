# SPDX-License-Identifier: Apache-2.0
"""Turns the user's variables (docs/launchers.md#settings) into arguments. A bad value raises LaunchError."""

from __future__ import annotations

import json
import os
import secrets
import shlex
import sys
import time
from typing import Any

from .._base.errors import LaunchError
from .addresses import any_port
from .programs import ggctl

_MAX_WORKERS = 10000  # the limit of workers.max


def given_certs() -> str:
    """Returns the absolute path of the user's certificates, or "" if there are none."""
    given = os.environ.get("GOSSIPGRAD_CERTS")
    return os.path.abspath(given) if given else ""


def _words(variable: str) -> list[str]:
    try:
        return shlex.split(os.environ.get(variable, ""))
    except ValueError as error:
        raise LaunchError(f"{variable}: {error}") from None


def submit_arguments(ranks: int, elastic: bool) -> list[str]:
    """Of `ggctl submit`, for a job that starts with the launcher's ranks. An elastic one takes all that come later."""
    file = os.environ.get("GOSSIPGRAD_JOB")
    settings = [word for setting in _words("GOSSIPGRAD_SET") for word in ("--set", setting)]
    # The command is only shown, but ggctl refuses control characters, and a first word that is empty or has "=".
    command = ["".join(letter if letter.isprintable() else "?" for letter in word) for word in sys.argv]
    command[0] = command[0].replace("=", "?") or "python"

    def arguments(*size: str) -> list[str]:
        return [*(["-f", file] if file else []), *size, *settings, "--", *command]

    if not elastic:
        return arguments("--workers", str(ranks))
    size = ["--set", f"workers.max={_MAX_WORKERS}", "--set", "workers.dedicated=true"]
    asked = job_spec(arguments(*size))["workers"]
    return arguments(*size, "--set", f"workers.min={max(asked['min'], min(ranks, asked['max']))}")


def keeping_arguments() -> list[str]:
    """Returns the options of `ggctl submit` for a coordinator that ends with its job, and so can keep nothing."""
    if not os.access(".", os.W_OK):
        return ["--no-keep"]
    return ["--keep-in", time.strftime("gossipgrad-runs/%Y-%m-%d-%H%M%S-") + secrets.token_hex(3)]


def job_spec(submit: list[str]) -> Any:
    return json.loads(ggctl("submit", "--dry-run", "client", "-o", "json", *submit).stdout)["spec"]


def worker_flags(own_ip: str, defaults: dict[str, str]) -> list[str]:
    """The user's, and the defaults of those that they have not given."""
    defaults = {"--listen": any_port(own_ip), "--pin": "off", "--log-level": "warning", **defaults}
    defaults["--threads"] = "1"  # it only mixes vectors; the CPUs are the script's
    flags = _words("GOSSIPGRAD_WORKER_FLAGS")
    given = {flag.partition("=")[0] for flag in flags}
    return flags + [f"{flag}={value}" for flag, value in defaults.items() if flag not in given]
