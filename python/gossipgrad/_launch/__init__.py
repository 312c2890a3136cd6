# SPDX-License-Identifier: Apache-2.0
"""The processes around a script: starts its worker and coordinator under torchrun or srun, and handles signals."""
