# SPDX-License-Identifier: Apache-2.0
"""Has a class for each way in which torch averages a model's gradients. Start at model.py."""
