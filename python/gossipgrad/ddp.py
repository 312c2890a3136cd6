# SPDX-License-Identifier: Apache-2.0
"""Importing this module does for a DDP program what `ggrun` does, under any launcher. The manual is docs/ggrun.md.

Import it on every rank, before training. GOSSIPGRAD_DDP may be `auto` (the default), `compress` or `off`.

Raises:
    LaunchError: That variable or GOSSIPGRAD_BITS has an invalid value.
"""

from ._ddp import hooks

hooks.install()
