# SPDX-License-Identifier: Apache-2.0
"""The directory that ggrun puts on PYTHONPATH, so that Python finds its sitecustomize."""
