"""An AdminServer on the same machine is asked directly, whatever `http_proxy` says."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from tests.support.http_answers import Answer, answering
from zkprov.lab.shapes.scene import follows
from zkprov.remote.backup.load import digests

pytestmark = pytest.mark.programs


def test_the_proxy_is_not_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    reply = Answer(b'{"digests": [{"zxid": 1, "digest": 2}], "leader_id": 3}')
    with answering(Answer(status=502)) as proxy, answering(reply) as port:
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{proxy}")
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.setattr("urllib.request._opener", None)  # it keeps the proxies of its first use
        assert digests(port) == {"1": 2}
        assert follows(SimpleNamespace(admin=f"127.0.0.1:{port}")) == 3
