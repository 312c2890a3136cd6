# SPDX-License-Identifier: Apache-2.0
"""Makes `clip_grad_norm_` and `get_total_norm` compute the norm that the gradients would have without noise."""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn

from .._base.wrapping import wrap

NormGrowth = Callable[[list[Tensor]], float]
_sources: list[weakref.WeakMethod[NormGrowth]] = []


def _growth(gradients: list[Tensor], norm_type: float) -> float:
    if torch.compiler.is_compiling() or float(norm_type) != 2:
        return 1.0
    return math.prod(method(gradients) for source in _sources if (method := source()))


def _total_norm(original: Any, tensors: Any, norm_type: float = 2.0, *args: Any, **kwargs: Any) -> Any:
    tensors = [tensors] if torch.is_tensor(tensors) else list(tensors)
    norm = original(tensors, norm_type, *args, **kwargs)
    growth = _growth(tensors, norm_type)
    return norm if growth == 1 else norm / growth


def _clip(original: Any, parameters: Any, max_norm: float, norm_type: float = 2.0, *args: Any, **kwargs: Any) -> Any:
    parameters = [parameters] if torch.is_tensor(parameters) else list(parameters)
    growth = _growth([each.grad for each in parameters if each.grad is not None], norm_type)
    return original(parameters, float(max_norm) * growth, norm_type, *args, **kwargs) / growth


def correct_by(method: NormGrowth) -> None:
    """Divides each norm by what the method returns for its gradients, for as long as the method's object lives."""
    _sources.append(weakref.WeakMethod(method))
    if len(_sources) > 1:
        return
    if hasattr(nn.utils, "get_total_norm"):  # From torch 2.6 on.
        wrap(nn.utils, "get_total_norm", _total_norm)
        wrap(nn.utils.clip_grad, "_get_total_norm", _total_norm)
    else:
        wrap(nn.utils, "clip_grad_norm_", _clip)
        wrap(nn.utils.clip_grad, "clip_grad_norm_", _clip)
