# SPDX-License-Identifier: Apache-2.0
"""Translates NetworkPolicies into nftables rules for the packets that a node forwards to and from Pods."""

from collections.abc import Iterator

POD_ADDRESSES = "{ 10.9.1.0/24, 10.9.2.0/24 }"
# By direction: the key of a rule's peers, the packet's field for the selected Pod, and its field for the peer.
DIRECTIONS = {"ingress": ("from", "daddr", "saddr"), "egress": ("to", "saddr", "daddr")}


def selects(selector: dict, item: dict) -> bool:
    assert "matchExpressions" not in selector, "matchExpressions is not translated"
    return selector.get("matchLabels", {}).items() <= item["metadata"].get("labels", {}).items()


def addresses_of(peer: dict, own_namespace: str, pods: list[dict], namespaces: list[dict]) -> list[str]:
    if "ipBlock" in peer:
        assert "except" not in peer["ipBlock"], "ipBlock.except is not translated"
        return [peer["ipBlock"]["cidr"]]
    names = [own_namespace]
    if "namespaceSelector" in peer:
        names = [item["metadata"]["name"] for item in namespaces if selects(peer["namespaceSelector"], item)]
    return [
        pod["status"]["podIP"]
        for pod in pods
        if pod["metadata"]["namespace"] in names and selects(peer.get("podSelector", {}), pod)
    ]


def address_match(field: str, addresses: list[str]) -> str:
    return f"ip {field} {{ {', '.join(sorted(set(addresses)))} }}"


def port_match(port: dict) -> str:
    protocol = port["protocol"].lower()
    if "port" not in port:
        return f"meta l4proto {protocol}"
    last = f"-{port['endPort']}" if "endPort" in port else ""
    return f"{protocol} dport {int(port['port'])}{last}"


def chain(direction: str, policies: list[dict], pods: list[dict], namespaces: list[dict]) -> Iterator[str]:
    peers_key, own_field, peer_field = DIRECTIONS[direction]
    yield "type filter hook forward priority 0"
    yield "ct state established,related accept"
    isolated = []
    for policy in policies:
        spec = policy["spec"]
        namespace = policy["metadata"]["namespace"]
        selected = addresses_of({"podSelector": spec["podSelector"]}, namespace, pods, namespaces)
        if not selected or direction.title() not in spec["policyTypes"]:
            continue
        isolated += selected
        for rule in spec.get(direction, []):
            ports = [port_match(port) for port in rule.get("ports", [])] or [""]
            for peer in rule.get(peers_key) or [{"ipBlock": {"cidr": "0.0.0.0/0"}}]:
                if peers := addresses_of(peer, namespace, pods, namespaces):
                    both = f"{address_match(own_field, selected)} {address_match(peer_field, peers)}"
                    yield from (f"{both} {port} accept" for port in ports)
    if isolated:
        yield f"{address_match(own_field, isolated)} drop"
    if pods:
        yield f"{address_match(own_field, [pod['status']['podIP'] for pod in pods])} accept"
    # Until the API server knows a new Pod's address, the Pod can only look up names.
    yield "udp dport 53 accept"
    yield f"ip {own_field} {POD_ADDRESSES} drop"


def to_nftables(policies: list[dict], pods: list[dict], namespaces: list[dict]) -> str:
    """Returns input for `nft -f` that replaces the earlier rules in one step. A packet must pass both directions."""
    lines = ["table ip policies", "delete table ip policies", "table ip policies {"]
    for direction in DIRECTIONS:
        lines += [f"chain pod_{direction} {{", *chain(direction, policies, pods, namespaces), "}"]
    return "\n".join([*lines, "}\n"])
