# SPDX-License-Identifier: Apache-2.0
"""job.loader(): the job shares out positions, and these modules turn them into the script's batches."""
