# SPDX-License-Identifier: Apache-2.0
"""The parts of `ggctl doctor --self-test` for ggrun. `_exchange/self_test.py` runs them."""
