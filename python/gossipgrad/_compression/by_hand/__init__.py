# SPDX-License-Identifier: Apache-2.0
"""Serves gossipgrad.distributed: the collectives that a program calls by hand on its gradients."""
