# SPDX-License-Identifier: Apache-2.0
"""Converts the Parquet files in its arguments for parquet.cc, which holds this text and runs it.

It writes to descriptor 3: for each file the bytes of its images and then its other columns as CSV, then a note in JSON
that says where those lie, and then the note's length in eight bytes. It needs only pyarrow.
"""

from __future__ import annotations

import io
import json
import math
import re
import struct
import sys
from collections.abc import Iterable, Sequence
from typing import Any, BinaryIO

NO_PYARROW = 3  # Exit statuses, as in python_process.h.
BAD_FILE = 4
BATCH_ROWS = 256
BATCH_CELLS = 2**16  # of a table without images
MAX_CELL_CHARACTERS = 4096
LABEL_COLUMNS = ("label", "labels", "tags")
IMAGE_START = re.compile(rb"\xff\xd8\xff|\x89PNG|GIF8|RIFF....WEBP|II[*+]\0|MM\0[*+]|BM....\0\0\0\0|P[56]\s", re.DOTALL)

try:
    import pyarrow as pa
    import pyarrow.compute as pc
    import pyarrow.parquet as pq
except ImportError as missing:
    print(missing, file=sys.stderr)
    sys.exit(NO_PYARROW)


def hub_features(schema: Any) -> dict[str, Any]:
    """Returns what the `datasets` library has noted about each column."""
    note = json.loads((schema.metadata or {}).get(b"huggingface", "{}"))
    return dict(note.get("info", {}).get("features") or {})


def index_columns(schema: Any) -> list[str]:
    """Returns the columns in which pandas has stored its index. A plain range has none."""
    note = json.loads((schema.metadata or {}).get(b"pandas", "{}"))
    return [one_line(name) for name in note.get("index_columns", []) if isinstance(name, str)]


def class_names(feature: Any) -> list[str]:
    """Returns the names of a ClassLabel, or of a list of them."""
    if isinstance(feature, list) and feature:
        return class_names(feature[0])
    if not isinstance(feature, dict):
        return []
    return [str(name) for name in feature.get("names") or []] or class_names(feature.get("feature"))


def holds_images(file: Any, field: Any, feature: Any) -> bool:
    if isinstance(feature, dict) and feature.get("_type") not in (None, "Value"):
        return bool(feature["_type"] == "Image")
    if pa.types.is_struct(field.type):
        return bool(field.type.get_field_index("bytes") >= 0)
    if not pa.types.is_binary(field.type) and not pa.types.is_large_binary(field.type):
        return False
    for batch in file.iter_batches(BATCH_ROWS, columns=[field.name], use_threads=False):
        return any(IMAGE_START.match(cell or b"") for cell in batch.column(0).to_pylist())
    return False


def values_of(array: Any) -> list[Any]:
    """Returns Python's values. Times become text, because some need pandas otherwise."""
    if pa.types.is_temporal(array.type):
        return [None if null else "(time)" for null in array.is_null().to_pylist()]
    return list(array.to_pylist())


def is_number(value: Any) -> bool:
    return isinstance(value, (int, float))


def is_missing(value: Any) -> bool:
    return value is None or (isinstance(value, float) and math.isnan(value))


def numbers_as_text(array: Any, is_left_empty: Any) -> list[str]:
    return list(pc.if_else(is_left_empty, "", array.cast(pa.string())).fill_null("").to_pylist())


def quoted(cell: str) -> str:
    return '"' + cell.replace('"', '""') + '"' if any(mark in cell for mark in ',"\n\r') else cell


class Column:
    """Writes one column as cells. A list of numbers with a fixed length becomes one cell for each."""

    def __init__(self, name: str, names: list[str], first_values: list[Any]) -> None:
        self.name = name
        self.names = names
        lists = [value for value in first_values if isinstance(value, list)]
        is_vector = len({len(value) for value in lists}) == 1 and all(map(is_number, lists[0]))
        self.width = len(lists[0]) if is_vector and not names and name.lower() not in LABEL_COLUMNS else 0

    def header(self) -> list[str]:
        return [f"{self.name}_{i}" for i in range(self.width)] or [one_line(self.name)]

    def cell_columns(self, array: Any) -> Iterable[Sequence[str]]:
        """Returns the cells of these values by column, as CSV."""
        if pa.types.is_integer(array.type):
            is_missing_label = pc.equal(array.cast(pa.string()), "-1") if self.names else False
            return [numbers_as_text(array, is_missing_label)]
        if array.type in (pa.float32(), pa.float64()):
            array = array.cast(pa.float64())
            # Arrow would write 1.0 as 1, and a label's text is the name of its class.
            if not pc.any(pc.equal(pc.floor(array), array)).as_py():
                return [numbers_as_text(array, pc.is_nan(array))]
        return zip(*([quoted(str(cell)) for cell in self.cells(value)] for value in values_of(array)))

    def cells(self, value: Any) -> list[Any]:
        if self.width:
            is_whole = value is not None and len(value) == self.width
            return ["" if is_missing(item) else item for item in value] if is_whole else [""] * self.width
        if is_missing(value) or (self.names and value == -1):  # The hub's mark of a missing label.
            return [""]
        if isinstance(value, list):
            value = json.dumps([self.label(item) for item in value], ensure_ascii=False, default=str)
        elif isinstance(value, (bytes, dict)):
            value = f"({type(value).__name__})"
        return [one_line(str(value))]

    def label(self, item: Any) -> Any:
        if not self.names or not isinstance(item, int):
            return item
        if not 0 <= item < len(self.names):
            raise ValueError(f"the column {self.name} has the label {item}, but {len(self.names)} names")
        return self.names[item]


def one_line(text: str) -> str:
    return " ".join(text[:MAX_CELL_CHARACTERS].splitlines())


class Output:
    """Counts the bytes that it writes."""

    def __init__(self, stream: BinaryIO) -> None:
        self.stream = stream
        self.offset = 0

    def write(self, content: bytes) -> int:
        """Returns the offset after `content`."""
        self.stream.write(content)
        self.offset += len(content)
        return self.offset


def write_images(cells: list[Any], output: Output, offsets: list[int]) -> None:
    for cell in cells:
        content = cell.get("bytes") if isinstance(cell, dict) else cell
        offsets.append(output.write(content if isinstance(content, bytes) else b""))


def convert(path: str, output: Output) -> dict[str, Any]:
    """Writes one file, and returns its part of the note."""
    file = pq.ParquetFile(pa.OSFile(path))
    features = hub_features(file.schema_arrow)
    images = [field.name for field in file.schema_arrow if holds_images(file, field, features.get(field.name))]
    others = [name for name in file.schema_arrow.names if name not in images]
    names = {name: class_names(features.get(name)) for name in others}
    image_offsets = [output.offset] if images else []
    text = io.StringIO()
    columns: list[Column] = []
    row = 0
    batch_rows = BATCH_ROWS if images else max(BATCH_ROWS, BATCH_CELLS // max(1, file.metadata.num_columns))
    for batch in file.iter_batches(batch_rows, columns=images[:1] + others, use_threads=False):
        if row == 0:
            columns = [Column(name, names[name], values_of(batch.column(name)[:BATCH_ROWS])) for name in others]
            # With an index as its first column, no row is empty.
            header = ["", *(quoted(name) for column in columns for name in column.header())]
            print(",".join(header) or '""', file=text)
        cells = [each for column in columns for each in column.cell_columns(batch.column(column.name))]
        lines = map(",".join, zip(map(str, range(row, row + batch.num_rows)), *cells))
        text.writelines(line + "\n" for line in lines)
        row += batch.num_rows
        if images:
            write_images(batch.column(images[0]).to_pylist(), output, image_offsets)
        print(end="\0", flush=True)  # A heartbeat.
    text_begin = output.offset
    return {
        "text_begin": text_begin,
        "text_end": output.write(text.getvalue().encode(errors="replace")),
        "image_columns": images,
        "image_offsets": image_offsets,
        "index_columns": index_columns(file.schema_arrow),
        "class_names": {name: declared for name, declared in names.items() if declared},
    }


def main() -> None:
    with open(3, "wb") as stream:
        output = Output(stream)
        parts = []
        for path in sys.argv[1:]:
            try:
                parts.append(convert(path, output))
            except (pa.ArrowException, OSError, ValueError, KeyError) as error:
                print(f"{path}: {one_line(str(error))}", file=sys.stderr)
                sys.exit(BAD_FILE)
        note = json.dumps(parts).encode()
        output.write(note + struct.pack("=Q", len(note)))


if __name__ == "__main__":
    main()
