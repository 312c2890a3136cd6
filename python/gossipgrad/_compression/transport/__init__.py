# SPDX-License-Identifier: Apache-2.0
"""Moves coded rows between machines: through gloo, NCCL or the workers. Start at `network.py`."""
