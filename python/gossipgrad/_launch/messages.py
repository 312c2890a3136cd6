# SPDX-License-Identifier: Apache-2.0
"""Words and prints what the user reads during a launch."""

from __future__ import annotations

import sys


def say(text: str) -> None:
    print(f"gossipgrad: {text}", file=sys.stderr, flush=True)


def within(seconds: int) -> str:
    return f"within {seconds} s (GOSSIPGRAD_LAUNCH_TIMEOUT)"
