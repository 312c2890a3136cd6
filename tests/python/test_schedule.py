# SPDX-License-Identifier: Apache-2.0
"""The schedule of the coded collectives, with all machines in one process."""

import pytest
import torch

from gossipgrad._coded.mean import CodedMean, Place
from gossipgrad._coded.schedule import Topology, mean_schedule, shard_schedule
from gossipgrad._coded.shards import CodedScatter, ScatteredSum
from gossipgrad._coded.tiles import Matrix
from gossipgrad._compression.transport.pipeline import RowOrder
from gossipgrad._compression.transport.sites import find_topology

CPU = torch.device("cpu")
MATRICES = [Matrix(600, 200), Matrix(9, 1)]
VALUES = 120009
TOPOLOGIES = {
    "two machines": Topology.flat(2),
    "five machines": Topology.flat(5),
    "a weak link": Topology(((0,), (1,), (2,), (3,)), weak_sites=(1,)),
    "three and one": Topology(((0, 2, 3), (1,))),
    "three sites": Topology(((0, 4), (1, 2, 5), (3,))),
    "five and three": Topology(((0, 1, 2, 3, 4), (5, 6, 7))),
}
topologies = pytest.mark.parametrize("topology", TOPOLOGIES.values(), ids=TOPOLOGIES)


class Links:
    """Runs the hops of all machines, and counts the bytes that leave each site."""

    def __init__(self, topology):
        torch.manual_seed(0)
        self.topology = topology
        self.machines = range(sum(map(len, topology.sites)))
        self.far_bytes = [0] * len(topology.sites)

    def place(self, machine, share=0, shares=1):
        return Place(machine, len(self.machines), share, shares, self.topology)

    def run(self, hops, rows, stages):
        for index in range(len(hops[0])):
            if index:
                rows = [stages[machine][index - 1](rows[machine]) for machine in self.machines]
            orders = [RowOrder(own[index], CPU) for own in hops]
            sent = [orders[machine].outgoing(rows[machine]) for machine in self.machines]
            for to in self.machines:
                assert [len(pieces[to]) for pieces in sent] == orders[to].hop.received_counts
                rows[to] = orders[to].result(torch.cat([rows[to][:0], *(each[to] for each in sent if len(each[to]))]))
                for site, members in enumerate(self.topology.sites):
                    self.far_bytes[site] += sum(sent[by][to].numel() for by in members if to not in members)
        return rows

    def mean(self, gradients, bits, shares=1):
        """Returns the state and the result of each rank."""
        hops = [(each := mean_schedule(self.topology, own)).to_owners + each.from_owners for own in self.machines]
        means = []
        received = []
        for share in range(shares):
            column = [CodedMean(MATRICES, bits, self.place(machine, share, shares), CPU) for machine in self.machines]
            rows = [mean.encode(7, own.clone()) for mean, own in zip(column, gradients, strict=True)]
            stages = [mean.stages(7, lambda: torch.full((VALUES,), torch.nan)) for mean in column]
            received.append(self.run(hops, rows, stages))
            means += column
        results = torch.zeros(len(means), VALUES)
        for index, mean in enumerate(means):
            mean.decode(7, torch.stack([rows[index % len(self.machines)] for rows in received]), results[index])
        return means, results


@topologies
@pytest.mark.parametrize(("bits", "shares"), [(1, 1), (4, 3)])
def test_all_ranks_get_one_mean_and_know_its_noise(topology, bits, shares):
    links = Links(topology)
    gradients = torch.randn(len(links.machines), VALUES) + torch.randn(VALUES)
    means, results = links.mean(gradients, bits, shares)
    exact = gradients.mean(0)
    assert (results == results[0]).all()
    torch.testing.assert_close(results[0, -9:], exact[-9:])
    squares, noise = torch.tensor([mean.take_squares() for mean in means]).sum(0)[0].tolist()
    assert noise == pytest.approx(float((results[0] - exact).square().sum()), rel=0.03)
    assert squares - noise == pytest.approx(float(exact.square().sum()), rel=0.03)


@pytest.mark.parametrize("size", [1, 2, 6])
def test_the_bytes_between_sites_do_not_grow_with_their_machines(size):
    links = Links(Topology((tuple(range(size)), tuple(range(size, 2 * size)))))
    links.mean(torch.randn(2 * size, VALUES), 2)
    assert all(2 < 8 * each / VALUES < 2.4 for each in links.far_bytes)


def test_a_weak_link_carries_each_value_once():
    links = Links(TOPOLOGIES["a weak link"])
    links.mean(torch.randn(4, VALUES), 2)
    assert 8 * links.far_bytes[1] / VALUES < 2.4 < 8 * links.far_bytes[0] / VALUES


@topologies
def test_each_owner_gets_the_sum_of_its_shard(topology):
    links = Links(topology)
    gradients = torch.randn(len(links.machines), len(links.machines), VALUES)
    sums = [
        ScatteredSum(CodedScatter(MATRICES, 4, links.place(each), CPU), 7, torch.float32) for each in links.machines
    ]
    hops = [shard_schedule(topology, machine).to_owners for machine in links.machines]
    rows = [sums[machine].encode(gradients[machine]) for machine in links.machines]
    for machine, received in enumerate(links.run(hops, rows, [each.stages() for each in sums])):
        exact = gradients[:, machine].sum(0)
        assert torch.dist(gradients[machine, machine] + sums[machine].decode(received), exact) < 0.11 * exact.norm()
    for site, size in zip(topology.sites, links.far_bytes, strict=True):
        assert 8 * size / VALUES < 4.2 * (len(links.machines) - len(site))


@topologies
def test_a_weight_reaches_each_site_once(topology):
    links = Links(topology)
    shards = torch.tensor(links.machines)[:, None]
    hops = [shard_schedule(topology, machine).from_owners for machine in links.machines]
    assert all(each.equal(shards) for each in links.run(hops, list(shards.split(1)), [[torch.clone]] * len(hops)))
    assert links.far_bytes == [len(site) * (len(topology.sites) - 1) for site in topology.sites]


def times(seconds):
    return [[seconds({first, second}) * (first != second) for second in range(4)] for first in range(4)]


@pytest.mark.parametrize(
    ("labels", "seconds", "expected"),
    [
        ([""] * 4, times(lambda pair: 1 + sum(pair) / 10), Topology.flat(4)),
        ([""] * 4, times(lambda pair: 1 if 1 in pair else 0.05), TOPOLOGIES["three and one"]),
        ([""] * 4, times(lambda pair: 3 if 1 in pair else 1), TOPOLOGIES["a weak link"]),
        (["a", "", "a", "a"], None, TOPOLOGIES["three and one"]),
        (["a"] * 4, None, Topology.flat(4)),
    ],
)
def test_sites_come_from_labels_or_from_a_clear_difference(labels, seconds, expected):
    assert find_topology(labels, seconds) == expected
