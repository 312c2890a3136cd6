# SPDX-License-Identifier: Apache-2.0
"""The exchange of weights and gradients that stay on their device (docs/design.md#weights-on-a-device)."""
