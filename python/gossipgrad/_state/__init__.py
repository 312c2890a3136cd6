# SPDX-License-Identifier: Apache-2.0
"""The training state that a checkpoint stores and a joining worker receives."""
