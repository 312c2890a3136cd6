# SPDX-License-Identifier: Apache-2.0
"""Replaces the all-reduce of an unchanged DDP program. docs/design.md#unchanged-ddp-programs has the reasons."""
