# SPDX-License-Identifier: Apache-2.0
"""Signs a certificate again with other dates, so that a fixture does not depend on the calendar."""

import subprocess

SEQUENCE = 0x30  # The tags of DER.
BIT_STRING = 0x03
UTC_TIME = 0x17
GENERALIZED_TIME = 0x18
VALIDITY = 4  # The position of the dates in a certificate's signed part.


def encode(tag, content):
    size = len(content)
    if size < 128:
        return bytes([tag, size]) + content
    width = (size.bit_length() + 7) // 8
    return bytes([tag, 128 + width]) + size.to_bytes(width, "big") + content


def bounds(element):
    """Returns the offsets at which the content of the first DER element starts and ends."""
    if element[1] < 128:
        return 2, 2 + element[1]
    start = 2 + element[1] - 128
    return start, start + int.from_bytes(element[2:start], "big")


def members(sequence):
    start, end = bounds(sequence)
    while start < end:
        _, size = bounds(sequence[start:])
        yield sequence[start : start + size]
        start += size


def redate(certificate, ca_key, expired=False):
    """Returns the DER certificate valid from 2000 to 2200, or to 2001. All its other fields stay."""
    signed, algorithm, _ = members(certificate)
    fields = list(members(signed))
    end = encode(UTC_TIME, b"010101000000Z") if expired else encode(GENERALIZED_TIME, b"22000101000000Z")
    fields[VALIDITY] = encode(SEQUENCE, encode(UTC_TIME, b"000101000000Z") + end)
    signed = encode(SEQUENCE, b"".join(fields))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", ca_key], input=signed, timeout=60)
    return encode(SEQUENCE, signed + algorithm + encode(BIT_STRING, b"\0" + signature))
