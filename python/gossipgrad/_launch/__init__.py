# SPDX-License-Identifier: Apache-2.0
"""The processes around a script: starts its daemons under ggrun, torchrun or srun, and handles signals."""
