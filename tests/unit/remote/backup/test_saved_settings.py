"""A backup tells the settings with which its data was written."""

from __future__ import annotations

from zkprov.remote.files.data_properties import of_backup


def test_the_saved_files_tell_the_flags_only_if_the_process_was_not_seen() -> None:
    files = {
        "config/zoo.cfg": "tickTime=1\r\nextendedTypesEnabled = true \r\n",
        "config/java.env": 'A="-Djute.maxbuffer=9 -Dzookeeper.digest.enabled=$D"\r\n# -Djute.maxbuffer=1\r\n',
    }
    manifest = {"files": [{"path": path} for path in files]}
    of_lines = {"zookeeper.extendedTypesEnabled": "true"}
    assert of_backup(manifest, files.__getitem__) == of_lines | {"jute.maxbuffer": "9"}
    assert of_backup({**manifest, "flags": []}, files.__getitem__) == of_lines
