# SPDX-License-Identifier: Apache-2.0
"""Exchanges gradients, and weights that stay on their device (python/README.md#weights-on-a-device)."""
