# SPDX-License-Identifier: Apache-2.0
"""Runs an unchanged DDP or FSDP program under ggrun or as a job: its launcher, its progress and its Trainer."""
