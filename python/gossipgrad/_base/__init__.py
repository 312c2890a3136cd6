# SPDX-License-Identifier: Apache-2.0
"""Errors, seeds, and the copying, checksumming and storing of tensors. Nothing here knows of a job."""
