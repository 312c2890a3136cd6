# SPDX-License-Identifier: Apache-2.0
"""A DDP program that saves one shard on each rank when a test asks for it: ORDERS BYTES.

The file ORDERS/N asks for save N, and ORDERS/end for the output. Only rank 0 deletes the older saves, unless
ORDERS/keep exists.
"""

import random
import shutil
import sys
from pathlib import Path

from saver import RANK, train

ORDERS = Path(sys.argv[1])
BYTES = int(sys.argv[2])


def content(path):
    return random.Random(str(path)).randbytes(BYTES)


def write(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content(path))


shards = sorted(Path("saves").glob("*/*"))
assert all(shard.read_bytes() == content(shard) for shard in shards)
number = max((int(shard.parent.name) for shard in shards), default=0)
print(f"rank {RANK} finds", *shards, "and trains", flush=True)
while not (ORDERS / "end").exists():
    train(1)
    if (ORDERS / str(number + 1)).exists():
        number += 1
        write(Path(f"saves/{number}/shard-{RANK}"))
        if RANK == 0 and not (ORDERS / "keep").exists():
            shutil.rmtree(f"saves/{number - 1}", ignore_errors=True)
write(Path(f"out/shard-{RANK}"))
