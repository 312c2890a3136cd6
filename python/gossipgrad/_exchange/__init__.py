# SPDX-License-Identifier: Apache-2.0
"""Exchanges gradients, and weights that stay on their device (docs/design.md#weights-on-a-device)."""
