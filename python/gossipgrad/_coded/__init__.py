# SPDX-License-Identifier: Apache-2.0
"""The coded all-reduce, which gives every rank the same estimate of the mean gradient (docs/algorithms/coded.md)."""
