# SPDX-License-Identifier: Apache-2.0
"""Enters torch where it sets up a model, runs a pass or steps an optimizer. Start at hooks.py."""
