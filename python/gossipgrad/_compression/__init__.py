# SPDX-License-Identifier: Apache-2.0
"""Compresses the traffic of an unchanged PyTorch program (docs/algorithms/coded.md).

Each part uses only those below it:

    entry, by_hand   The places at which torch, or the program, calls this package.
    decision         Whether to compress, and with how many bits.
    models           What DDP, HSDP and FSDP would send, and the switch in their collectives.
    transport        The coded collectives, and the connections that carry them.
"""
