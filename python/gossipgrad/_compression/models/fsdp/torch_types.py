# SPDX-License-Identifier: Apache-2.0
"""Names FSDP's private classes for the type checker. Nothing imports it at run time, since older torch lacks them."""

from torch.distributed.fsdp._fully_shard._fsdp_param import FSDPParam
from torch.distributed.fsdp._fully_shard._fsdp_param_group import FSDPParamGroup
from torch.distributed.fsdp._fully_shard._fsdp_state import FSDPState

__all__ = ["FSDPParam", "FSDPParamGroup", "FSDPState"]
