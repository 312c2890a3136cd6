# SPDX-License-Identifier: Apache-2.0
"""Writes a Parquet table of random numbers and a label: write_table.py FILE ROWS."""

import sys

import pyarrow
import pyarrow.compute
import pyarrow.parquet

COLUMNS = 20

rows = int(sys.argv[2])
columns = {f"x{number}": pyarrow.compute.random(rows, initializer=number) for number in range(COLUMNS)}
columns["label"] = pyarrow.compute.greater(columns["x0"], columns["x1"]).cast("int64")
pyarrow.parquet.write_table(pyarrow.table(columns), sys.argv[1])
