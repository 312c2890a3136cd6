# SPDX-License-Identifier: Apache-2.0
"""Serves an unchanged Hugging Face Trainer: reports its progress and, on request, saves on a notice and resumes."""
