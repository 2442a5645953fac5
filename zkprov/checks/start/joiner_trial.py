"""Decides whether a joiner needs a trial before its real start.

That start has no vote and can be undone. It shows all that a trial does, except for two things: a trial also leads, and it
makes TLS handshakes as a server. The leader shows that a server can lead with its settings, and the gate `properties` that
the running joiner has no others than those of its files and of the members.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zkprov.checks.cluster.likeness import is_same
from zkprov.checks.cluster.profiles import Profile, running_profile
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.host.certificates import client_tls, of_stores, quorum_tls
from zkprov.model.survey.traits import traits_of_files


def needs_trial(topology: Topology, zoo_cfg: Mapping[str, str], flags: Sequence[str]) -> bool:
    """Whether a joiner with these settings and flags has TLS, or a setting or property that the leader is not known to have."""
    leader = next(filter(leads, topology.members), None)
    if leader is None or leader.disk.value is None:
        return True
    # the operator's unit may give the joiner the leader's flags
    settings = {**leader.disk.value.effective, **flags_of(flags).settings, **zoo_cfg}
    if quorum_tls(settings) or client_tls(settings) or of_stores(settings):
        return True

    model = running_profile(leader)
    own = Profile(traits_of_files(zoo_cfg, flags), model.release)
    # a flag of Java itself has the same effect on a follower as on a leader
    names = [name for name in own.traits if not name.startswith("-")]
    return bool(model.unseen) or not all(is_same(name, own, model) for name in names)
