"""Finds the leader through a follower, because only the leader accepts writes."""

from __future__ import annotations

import copy
import json
from contextlib import suppress
from typing import Any

from .connections import LOST, Connections
from .deadline import within

SEARCH_SECONDS_MAX = 3


async def find_leader(node: Connections) -> Connections | None:
    """Returns connections to the leader that a coordinator names, if this machine reaches it.

    Behind a proxy, that address may belong to another service. So it gets no API key before it
    has answered as the leader of the same cluster.
    """
    with within(SEARCH_SECONDS_MAX), suppress(*LOST, LookupError, TypeError):
        # A gateway has no `raft`, and finds the leader itself.
        cluster_id = (await _get(node, "/health"))["raft"]["cluster_id"]
        page = await _get(node, "/api/v1/cluster")
        members = {member["name"]: member for member in page["members"]}
        if address := members[page["leader"]]["http_address"]:
            leader = copy.copy(node)
            leader.server = node.server.at(address)
            raft = (await _get(leader, "/health"))["raft"]
            if raft["is_leader"] and raft["cluster_id"] == cluster_id:
                return leader
    return None


async def _get(node: Connections, path: str) -> Any:
    answer = await node.send("GET", path, {"Connection": "close"}, None)
    return json.loads(await answer.read())
