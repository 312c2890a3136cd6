# SPDX-License-Identifier: Apache-2.0
"""`SignState.step` as one Triton kernel. Its functions follow those of sign_state.py and sign_rule.py.

A program takes ROWS rows, and finds their tensors in the table of sign_fused.py. Types and flags are data, so the
kernel is compiled once, and the self-test runs the very code that trains. The anchor gets the same bits as from torch
or the C++ engine. Sums and quotients may round otherwise, but they only shape this worker's own message.
"""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl

from .._base.triton_bfloat16 import from_bfloat16, to_bfloat16
from . import sign_rule as rule

ROWS = 1
OPTIONS = {"num_warps": 1, "num_stages": 1, "enable_fp_fusion": False}  # A row's sums then stay within a warp.

_FLOAT32 = tl.constexpr(1)
_BFLOAT16 = tl.constexpr(2)
_FLOAT16 = tl.constexpr(3)
_PRUNED = tl.constexpr(-0x8000)
_SEND_BOOST = tl.constexpr(rule.SEND_BOOST)
_PEAKED = tl.constexpr(rule._PEAKED)
_JUMP = tl.constexpr(rule._JUMP)
_LEVEL_GROWTH = tl.constexpr(rule._LEVEL_GROWTH)
_CHANCE = tl.constexpr(rule._CHANCE)
_MAX_CHANCE = tl.constexpr(rule._MAX_CHANCE)
_SWING = tl.constexpr(rule._SWING)
_OLD_SWING = tl.constexpr(rule._OLD_SWING)
_PEAK_SWING = tl.constexpr(rule._PEAK_SWING)
_RECOVERY = tl.constexpr(rule._RECOVERY)
_MIN_GAIN = tl.constexpr(rule._MIN_GAIN)
_TINY = tl.constexpr(rule._TINY)


@triton.jit
def _sum(values: tl.tensor) -> tl.tensor:
    return tl.sum(values, 1)[:, None]


@triton.jit
def _any(flags: tl.tensor) -> tl.tensor:
    return _sum(flags.to(tl.int32)) > 0


@triton.jit
def _signs(is_positive: tl.tensor, is_negative: tl.tensor) -> tl.tensor:
    return tl.where(is_positive, 1.0, 0.0) - tl.where(is_negative, 1.0, 0.0)


@triton.jit
def _load_plane(plane: tl.tensor) -> tl.tensor:
    column = tl.arange(0, 256)[None, :]
    return ((tl.load(plane + column % 32).to(tl.int32) >> (column // 32)) & 1) != 0


@triton.jit
def _store_plane(plane: tl.tensor, flags: tl.tensor, is_row: tl.tensor) -> None:
    shifted = flags.to(tl.int32) << (tl.arange(0, 256)[None, :] // 32)
    packed = tl.sum(tl.reshape(shifted, (flags.shape[0], 8, 32)), 1)
    tl.store(plane + tl.arange(0, 32)[None, :], packed.to(tl.uint8), is_row)


@triton.jit
def _scale_of(record: tl.tensor) -> tl.tensor:
    """Returns a pointer to the scale, which the share follows."""
    return (record + 64).to(tl.pointer_type(tl.float32))


@triton.jit
def _load_tensor(place: tl.tensor, index: tl.tensor, is_value: tl.tensor) -> tl.tensor:
    """Reads the tensor whose address and type the table has at `place`. Returns zeros outside it."""
    address = tl.load(place)
    kind = tl.load(place + 1)
    wide = tl.load(address.to(tl.pointer_type(tl.float32)) + index, is_value & (kind == _FLOAT32), 0.0)
    bits = tl.load(address.to(tl.pointer_type(tl.int16)) + index, is_value & (kind > _FLOAT32), 0)
    narrow = tl.where(kind == _BFLOAT16, from_bfloat16(bits), bits.to(tl.float16, bitcast=True).to(tl.float32))
    return tl.where(kind == _FLOAT32, wide, narrow)


@triton.jit
def _store_tensor(place: tl.tensor, index: tl.tensor, is_value: tl.tensor, values: tl.tensor) -> None:
    address = tl.load(place)
    kind = tl.load(place + 1)
    bits = tl.where(kind == _FLOAT16, values.to(tl.float16).to(tl.int16, bitcast=True), to_bfloat16(values))
    tl.store(address.to(tl.pointer_type(tl.float32)) + index, values, is_value & (kind == _FLOAT32))
    tl.store(address.to(tl.pointer_type(tl.int16)) + index, bits, is_value & (kind > _FLOAT32))


@triton.jit
def _move_followers(entry: tl.tensor, width: tl.tensor, index: tl.tensor, is_value: tl.tensor, move: tl.tensor) -> None:
    """Copies a master to its weight, and moves the iterates."""
    tl.debug_barrier()  # Another thread may have stored the master.
    _store_tensor(entry + 4, index, is_value, _load_tensor(entry + 2, index, is_value))
    for place in range(6, width, 2):
        _store_tensor(entry + place, index, is_value, _load_tensor(entry + place, index, is_value) + move)


@triton.jit
def _decode(records: tl.tensor, exact: tl.tensor, row: tl.tensor, is_exact: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns the values, and which of them are marked as pruned."""
    if is_exact != 0:
        bits = tl.load(exact + 256 * row + tl.arange(0, 256)[None, :])
        values = from_bfloat16(bits)
        is_marked = bits.to(tl.int32) == _PRUNED
    else:
        is_positive = _load_plane(records + 72 * row)
        is_negative = _load_plane(records + 72 * row + 32)
        values = _signs(is_positive, is_negative) * tl.load(_scale_of(records + 72 * row))
        is_marked = is_positive & is_negative
    return values, is_marked


@triton.jit
def _guard(
    lead: tl.tensor, total: tl.tensor, typical: tl.tensor, last: tl.tensor, was_negative: tl.tensor, gain: tl.tensor
) -> tl.tensor:
    """Returns the next gain."""
    last_signs = _signs(last > 0, last < 0)
    old_signs = tl.where(_any(was_negative), 1.0, 0.0) - tl.where(was_negative, 2.0, 0.0)
    norm = tl.maximum(total, _TINY)
    chance = tl.minimum(tl.sqrt(typical / norm) * _CHANCE, _MAX_CHANCE)
    margin = tl.minimum(_sum(lead * last_signs) / norm - _SWING, _sum(lead * old_signs) / norm - _OLD_SWING)
    peaks = tl.abs(lead) * lead
    of_peaks = tl.minimum(_sum(peaks * last_signs), _sum(peaks * old_signs)) / tl.maximum(norm * typical, _TINY)
    growth = tl.minimum(tl.minimum(margin + chance, of_peaks - _PEAK_SWING), _RECOVERY)
    return tl.minimum(tl.maximum(gain * (growth + 1), _MIN_GAIN), 1.0)


@triton.jit
def _quantize(lead: tl.tensor, total: tl.tensor, typical: tl.tensor, is_wide: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns signs and scales. A scale is NaN if a value is not finite."""
    is_wide = is_wide | _any(lead == 0) | (typical > total * (_PEAKED / 256))
    least = tl.where(is_wide, typical * 0.5, 0.0)
    signs = _signs(lead > least, lead < -least)
    mean = _sum(lead * signs) / tl.maximum(_sum(tl.abs(signs)), 1.0)
    return signs, tl.where(is_wide, mean, tl.minimum(mean * _SEND_BOOST, typical)) + typical * 0.0


@triton.jit(do_not_specialize=["width", "first", "end", "is_exact", "is_answered", "is_sent", "unites", "renews"])
def step_kernel(
    table: tl.tensor,
    tensor_of: tl.tensor,
    above: tl.tensor,
    least: tl.tensor,
    anchors: tl.tensor,
    drifts: tl.tensor,
    old: tl.tensor,
    gains: tl.tensor,
    levels: tl.tensor,
    own: tl.tensor,
    own_exact: tl.tensor,
    answers: tl.tensor,
    exact_answers: tl.tensor,
    width: tl.int32,
    first: tl.int32,
    end: tl.int32,
    is_exact: tl.int32,
    is_answered: tl.int32,
    is_sent: tl.int32,
    unites: tl.int32,
    renews: tl.int32,
    decay: tl.tensor,
    pull: tl.tensor,
    rows: tl.constexpr,
) -> None:
    """Takes the rows from `first` to `end`. The answers begin with row `first`."""
    wanted = first + tl.program_id(0) * rows + tl.arange(0, rows)[:, None]
    is_row = wanted < end
    row = tl.minimum(wanted, end - 1).to(tl.int64)  # A row beyond the end repeats the last, and stores nothing.
    offset = 256 * row + tl.arange(0, 256)[None, :]
    entry = table + width * tl.load(tensor_of + row)
    index = offset - tl.load(entry)
    is_value = is_row & (index < tl.load(entry + 1))

    weights = _load_tensor(entry + 2, index, is_value)
    anchor = tl.load(anchors + offset)
    drift = from_bfloat16(tl.load(drifts + offset)) * decay
    gain = tl.load(gains + row)
    level = tl.load(levels + row)
    was_negative = _load_plane(old + 32 * row)
    last, is_marked = _decode(own, own_exact, row, is_exact)
    tl.debug_barrier()  # Several threads have read what one of them will overwrite.

    is_zero = weights == 0
    is_pruned = is_zero & (anchor != 0)
    move = tl.where(is_zero | (decay == 1), 0.0, drift)
    if is_answered != 0:
        answer, is_cleared = _decode(answers, exact_answers, row - first, is_exact)
        share = tl.load(_scale_of(answers + 72 * (row - first)) + 1)
        included = tl.where(share > 0, 1.0, 0.0)
        is_pruned = is_pruned & ((is_cleared | (is_marked & (share > 0))) == 0)
        last = tl.where(is_cleared, 0.0, last)
        anchor = tl.where(is_cleared, 0.0, anchor) + answer
        pulled = (answer * included - last * share) * pull
        drift += pulled
        move += pulled * tl.maximum(4 * gain - 3, 0.0)
        move += answer - last * included
        tl.store(anchors + offset, anchor, is_row)
    is_spared = (weights > tl.load(above + row)) & (weights + 2 * move < 0)
    move = tl.where(is_pruned | is_spared, 0.0, move)
    tl.store(drifts + offset, to_bfloat16(drift), is_row)
    tl.store(least + row, tl.min(weights, 1)[:, None], is_row)
    _store_tensor(entry + 2, index, is_value, weights + move)
    if width > 4:
        _move_followers(entry, width, index, is_value, move)
    if is_sent == 0:
        return

    lead = tl.where(is_pruned, 0.0, weights + move - anchor)
    total = _sum(tl.abs(lead))
    typical = _sum(lead * lead) / tl.maximum(total, _TINY)
    if unites != 0:
        gain = tl.full((rows, 1), 1.0, tl.float32)
    else:
        gain = _guard(lead, total, typical, last, was_negative, gain)
        tl.store(gains + row, gain, is_row)
        tl.store(levels + row, tl.where(level == 0, typical, tl.minimum(typical, level * _LEVEL_GROWTH)), is_row)
        if renews != 0:
            _store_plane(old + 32 * row, last < 0, is_row)
    if is_exact != 0:
        bits = to_bfloat16(lead * gain).to(tl.int32)
        bits = tl.where(is_pruned, _PRUNED, tl.where(bits == _PRUNED, 0, bits))
        tl.store(own_exact + offset, bits.to(tl.int16), is_row)
    else:
        signs, scale = _quantize(lead, total, typical, (typical > level * _JUMP) | _any(is_zero) | (unites != 0))
        _store_plane(own + 72 * row, (signs > 0) | is_pruned, is_row)
        _store_plane(own + 72 * row + 32, (signs < 0) | is_pruned, is_row)
        tl.store(_scale_of(own + 72 * row), from_bfloat16(to_bfloat16(scale * gain)), is_row)
