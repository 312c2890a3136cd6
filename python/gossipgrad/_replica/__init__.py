# SPDX-License-Identifier: Apache-2.0
"""One worker's copy of the model: which tensors it has, where they live, and what moves with them."""
