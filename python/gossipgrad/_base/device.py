# SPDX-License-Identifier: Apache-2.0
"""Which device is this process's own. A script needs that before it builds its model, and so before join()."""

import glob
import os

import torch

from .errors import LaunchError, UsageError


def environment_number(variable: str, default: int) -> int:
    text = os.environ.get(variable) or str(default)
    if not text.isdecimal():
        raise LaunchError(f"{variable} must be a whole number, not {text!r}")
    return int(text)


def local_rank() -> int:
    """This process's number on its machine, under ggctl, torchrun or srun; 0 alone.

    Raises:
        LaunchError: The launcher's variable is no whole number.
    """
    in_group = os.environ.get("LOCAL_WORLD_SIZE", "1") != "1"  # whose processes share the worker's number
    variables = ("GOSSIPGRAD_LOCAL_RANK", "LOCAL_RANK", "SLURM_LOCALID")[in_group:]
    return next((environment_number(variable, 0) for variable in variables if os.environ.get(variable)), 0)


def has_gpu() -> bool:
    """Whether this process was given one, even if torch cannot use it."""
    return os.environ.get("CUDA_VISIBLE_DEVICES") not in ("", "-1") and bool(glob.glob("/dev/nvidia[0-9]*"))


def gpu_id(device: torch.device) -> str:
    """Unique among all machines; empty if it is no GPU, or torch does not tell."""
    properties: object = torch.cuda.get_device_properties(device) if device.type == "cuda" else None
    return "" if "MIG" in getattr(properties, "name", "") else str(getattr(properties, "uuid", ""))


def device_name(device: torch.device) -> str:
    """For people."""
    return f"{device} ({torch.cuda.get_device_name(device)})" if device.type == "cuda" else str(device)


def has_chosen_gpu() -> bool:
    """Returns whether the script has selected a GPU or holds tensors on one. A mere query of CUDA is no choice."""
    is_started: bool = torch.cuda.is_initialized()  # type: ignore[no-untyped-call]
    return is_started and (torch.cuda.current_device() != 0 or torch.cuda.memory_allocated() > 0)


def require_own_gpu(device: torch.device) -> None:
    """Raises UsageError if a framework has taken the current GPU, and that is the first one in every worker."""
    on_first_gpu = device == torch.device("cuda") and torch.cuda.current_device() == 0
    if on_first_gpu and local_rank() % torch.cuda.device_count():
        raise UsageError("this machine's workers would all use its first GPU: pass --processes, the GPUs of a worker")


def select_device() -> torch.device:
    """Makes this process's GPU the current one.

    Returns:
        That GPU, or the CPU if there is none.

    Raises:
        LaunchError: As for local_rank().
    """
    if not torch.cuda.is_available():
        return torch.device("cpu")
    device = torch.device("cuda", local_rank() % torch.cuda.device_count())  # a launcher may show it only one
    torch.cuda.set_device(device)
    return device
