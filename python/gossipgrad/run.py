# SPDX-License-Identifier: Apache-2.0
"""`ggrun`, also `python -m gossipgrad.run`: torchrun, with gossipgrad.ddp in each process that it starts."""

import importlib
import os
import sys
from pathlib import Path
from typing import Any

import torch.distributed.run

from ._base.errors import LaunchError
from ._compression.setting import (
    INDEPENDENT_VARIABLE,
    RESUME_VARIABLE,
    VARIABLE,
    WORLD_VARIABLE,
    fixed_bits,
    is_job,
    is_on,
    mode,
    route,
)

_DESCRIPTION = f"""Runs an unchanged DDP or FSDP2 program as torchrun does, and compresses its traffic if the link
between its machines is the limit. {VARIABLE}=compress always compresses, and {VARIABLE}=off never does.
GOSSIPGRAD_BITS=1, 2, 4 or 8 fixes the bits of a compressed value.
GOSSIPGRAD_ROUTE=torch, workers or tls chooses what carries them.
{RESUME_VARIABLE}=1 makes a Hugging Face Trainer save on SIGTERM, and resume at its next start."""


def main() -> None:
    """Takes torchrun's arguments from the command line, and ends as torchrun would."""
    torchrun: Any = torch.distributed.run
    parser = torchrun.get_args_parser()
    parser.prog, parser.description = "ggrun", _DESCRIPTION
    parser.parse_args()
    if WORLD_VARIABLE in os.environ or (is_job() and is_on(INDEPENDENT_VARIABLE)):
        importlib.import_module("gossipgrad.ddp")  # It gives torchrun the job's rendezvous.
    elif "GOSSIPGRAD_LINK" in os.environ:
        sys.exit("ggrun: each worker would train alone. Use `ggctl ... --ddp --processes N -- python train.py` instead")
    try:
        os.environ[VARIABLE] = mode()
        fixed_bits()
        route()
        is_on(RESUME_VARIABLE)
    except LaunchError as error:
        sys.exit(f"ggrun: {error}")
    paths = [str(Path(__file__).with_name("_ddp") / "site"), os.environ.get("PYTHONPATH", "")]
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
    torchrun.main()


if __name__ == "__main__":
    main()
