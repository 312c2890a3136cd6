# SPDX-License-Identifier: Apache-2.0
"""Leads a script through the job: its connection, its steps, its end, and the succession of rank 0."""
