# SPDX-License-Identifier: Apache-2.0
"""Compresses FSDP2 whose shards lie on several machines (docs/algorithms/coded.md#fsdp). Start at model.py."""
