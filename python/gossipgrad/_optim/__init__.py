# SPDX-License-Identifier: Apache-2.0
"""Keeps the script's optimizers and schedules equivalent to those of a run under DDP."""
