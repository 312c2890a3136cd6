# SPDX-License-Identifier: Apache-2.0
"""The messages between a script and its worker, and the links that carry them (worker/script/protocol/README.md)."""
