# SPDX-License-Identifier: Apache-2.0
"""Runs torchrun without the names in its rendezvous events, which nobody reads here.

torchrun inspects its stack for each name, between reading and writing the shared state. With many agents on few
cores those writes then collide, heartbeats expire, and the workers restart again and again.
"""

from torch.distributed import run
from torch.distributed.elastic.rendezvous import dynamic_rendezvous

if __name__ == "__main__":
    vars(dynamic_rendezvous)["get_method_name"] = lambda: ""
    run.main()
