"""The lint's rule that only the doors stop a server, start one, or change the configuration."""

import pytest

from tools.guards import acts_in


@pytest.mark.parametrize(
    ("source", "is_act"),
    [
        ("host.service.stop(1)", True),
        ("hosts[number].service.restart(1)", True),
        ("pool.submit(host.service.start)", True),
        ("service = host.service; service.start_with([], stop_s=1)", True),
        ("host.new_server.configure_and_start({}, holder)", True),
        ("run.reconfigurer.leave(4, live)", True),
        ("Reconfigurer(client).join(server, live)", True),
        ("stop_server(host, because=NoMember(live, 4))", False),
        ("host.service.run_hook_before_stop()", False),
        ("Reconfigurer(client).find_blocker(member)", False),
        ("self.meters.start('stopping')", False),
    ],
)
def test_finds_each_act_that_passes_no_door(source, is_act):
    assert len(list(acts_in(source))) == int(is_act)
