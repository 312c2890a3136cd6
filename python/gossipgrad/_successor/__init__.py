# SPDX-License-Identifier: Apache-2.0
"""What a script needs when its worker succeeds a lost rank 0."""
