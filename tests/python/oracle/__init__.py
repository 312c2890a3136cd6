# SPDX-License-Identifier: Apache-2.0
"""The programs of test_oracle.py, their training loop and the comparison with one process."""
