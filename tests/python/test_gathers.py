# SPDX-License-Identifier: Apache-2.0
"""job.gather() between rounds, when a worker that was cut off inside it returns. Each worker is a thread."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from gossipgrad._base import safetensors
from gossipgrad._protocol.gather import Gathers

MAX_PASSES = 20


def gather(rounds):
    """Returns what each worker gets, if it gathers its rank at the end of its round and then asks for a step."""
    parts = [None] * len(rounds)
    is_gathering = [True] * len(rounds)
    barrier = threading.Barrier(len(rounds), timeout=60)

    def work(rank):
        passes = iter(range(MAX_PASSES))

        def meet(blob, gathers):
            assert next(passes, None) is not None, "the workers repeat their requests without end"
            parts[rank] = blob
            is_gathering[rank] = gathers
            barrier.wait()
            answer = [safetensors.loads(part, "cpu") for part in parts] if any(is_gathering) else None
            barrier.wait()
            return answer

        gathers = Gathers(lambda blob: meet(blob, True))
        gathers.end_round(rounds[rank])
        values = gathers.between_rounds(rank, first_only=False)
        assert gathers.came_late == (rounds[rank] < max(rounds))
        settled = gathers.settled()
        while meet(settled, False):
            pass
        return values

    with ThreadPoolExecutor(len(rounds)) as pool:
        return list(pool.map(work, range(len(rounds))))


@pytest.mark.parametrize(
    ("rounds", "expected"),
    [
        ([19, 19, 19], [[0, 1, 2]] * 3),
        ([19, 19, 13], [[0, 1], [0, 1], [2]]),
        ([13, 13, 19], [[0, 1], [0, 1], [2]]),
        ([5, 13, 19], [[0], [1], [2]]),
    ],
)
def test_a_worker_gets_the_values_of_those_in_its_round(rounds, expected):
    assert gather(rounds) == expected
