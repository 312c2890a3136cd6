# SPDX-License-Identifier: Apache-2.0
"""Samples, of which each may occur several times."""
import dataclasses


@dataclasses.dataclass(frozen=True)
class Bag:
    """Bit i of `layers[n]`: sample i occurs more than n times. No layer is 0."""
    layers: tuple = ()

    @staticmethod
    def of_bits(*layers):
        return Bag(tuple(filter(None, layers)))

    @staticmethod
    def parse(text):
        """As worker/job/sample_log.h writes them."""
        bits, *again = text.split(",")
        return sum((Bag.of_bits(1 << int(sample)) for sample in again), Bag.of_bits(int.from_bytes(bytes.fromhex(bits), "little")))

    def __add__(self, other):
        layers = list(self.layers)
        for bits in other.layers:
            for index, layer in enumerate(layers):
                layers[index], bits = layer | bits, layer & bits
            layers.append(bits)
        return Bag.of_bits(*layers)

    def __sub__(self, other):
        """What is not here is not taken away."""
        layers = list(self.layers)
        for bits in other.layers:
            for index in reversed(range(len(layers))):
                layers[index], bits = layers[index] & ~bits, bits & ~layers[index]
        return Bag.of_bits(*layers)

    def __and__(self, other):
        return Bag.of_bits(*(ours & theirs for ours, theirs in zip(self.layers, other.layers)))

    def __xor__(self, other):
        return (self - other) + (other - self)

    def __len__(self):
        return sum(layer.bit_count() for layer in self.layers)

    def once(self):
        return Bag(self.layers[:1])

    def repeats(self):
        return Bag(self.layers[1:])

    def indices(self):
        return [index for layer in self.layers for index, bit in enumerate(reversed(f"{layer:b}")) if bit == "1"]


def total(bags):
    return sum(bags, Bag())
