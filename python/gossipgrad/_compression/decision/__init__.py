# SPDX-License-Identifier: Apache-2.0
"""Decides whether to compress, and with how many bits. Start at training.py."""
