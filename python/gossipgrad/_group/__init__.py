# SPDX-License-Identifier: Apache-2.0
"""Several processes of one machine, under DDP or FSDP, as one replica (docs/design.md#replica-groups)."""
