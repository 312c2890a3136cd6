# SPDX-License-Identifier: Apache-2.0
"""What job.loader() reads: the job deals positions, and these modules say which samples they stand for."""
