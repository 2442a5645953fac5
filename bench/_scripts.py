"""The bare scripts with which zkprov is compared in a lab. They check nothing but that a server serves."""

from __future__ import annotations

import time

from kazoo.client import KazooClient

from bench._busy import STOP_S, await_answer, await_serving
from tests.real.busy import leader_among
from zkprov.checks.gates.rendered_config import joiner_config
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.templates import render_host
from zkprov.hosts.transport import FenceHolder
from zkprov.lab.founding import server_of
from zkprov.lab.lab import Lab
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.release.release import Release

HOLDER = FenceHolder("bench")


def add(lab: Lab) -> float:
    """Adds zk4: writes its files, starts it, waits until it follows, calls reconfig twice, and waits until it votes.

    Returns seconds. The server votes once the leader counts it. Its own `srvr` does not show that: it still says
    follower for a moment after reconfig, then nothing, then follower again.
    """
    joiner = lab.host(4)
    local = LocalHost(joiner)
    leader = leader_among(lab.founders)
    client = KazooClient(hosts=lab.connect, auth_data=[lab.super_user])
    client.start()

    began = time.monotonic()
    live = parse_members(client.get("/zookeeper/config")[0].decode(), "bench")
    server = server_of(joiner)
    config = joiner_config(live, server)
    local.fence.take(HOLDER)
    local.new_server.configure(render_host(joiner, config, release=Release.parse(lab.release), server_id=4), HOLDER)
    local.service.start()
    await_answer(joiner, b"srvr", b"Mode: follower")
    client.reconfig(config.get(4).line, None, None)
    client.reconfig(server.line, None, None)
    await_answer(leader, b"mntr", b"zk_synced_followers\t3\n")
    took = time.monotonic() - began

    local.fence.release(HOLDER)
    client.stop()
    client.close()
    return took


def restart(lab: Lab, release: str = "") -> float:
    """Stops each server, starts it, and waits until it serves. The server that leads at first is last.

    Returns seconds. `release`: the one to which each server is switched, if any.
    """
    began = time.monotonic()
    leader = leader_among(lab.founders)
    for host in sorted(lab.founders, key=lambda host: host == leader):
        local = LocalHost(host)
        local.service.stop(STOP_S)
        if release:
            local.fence.take(HOLDER)
            local.releases.switch(release, HOLDER)
            local.fence.release(HOLDER)
        local.service.start()
        await_serving(host)
    return time.monotonic() - began
