"""Which files a Compose file may read."""

from __future__ import annotations

import pytest

from zkprov.remote.container import compose_definition
from zkprov.remote.container.compose_definition import check_files, files_named_by
from zkprov.remote.problem import Problem


@pytest.mark.parametrize(("last", "is_computed"), [("last.env", False), ("${STAGE}.env", True)])
def test_a_long_list_of_files_is_searched_for_variables(tmp_path, last, is_computed):
    listed = "".join(f"      - zoo-keeper-part-{number}.env\n" for number in range(600))
    compose = tmp_path / "compose.yml"
    compose.write_text(f"services:\n  zk:\n    env_file:\n{listed}      - {last}\n")
    (tmp_path / "prod.env").touch()
    assert (str(tmp_path / "prod.env") in files_named_by([str(compose)], str(tmp_path))) == is_computed


@pytest.mark.parametrize(
    ("text", "is_computed"),
    [
        ("  env_file: ${STAGE}.env", True),
        ("  env_file:\n  - a.env\n\n  # of this stage\n  - ${STAGE}.env", True),
        ("  env_file: [\n    a.env,\n    $STAGE.env]", True),
        ("include:\n  - path:\n      - a.yml\n    project_directory: $STAGE", True),
        ("  env_file:\n  - a.env\n  image: $IMAGE", False),
    ],
)
def test_a_variable_counts_anywhere_below_a_key_for_files(text, is_computed):
    assert compose_definition.has_computed_path(text) == is_computed


def test_all_named_files_are_found_however_many_and_however_late(tmp_path):
    files = [tmp_path / f"{number}.env" for number in range(300)]
    for file in files:
        file.touch()
    compose = tmp_path / "compose.yml"
    compose.write_text("#" * 2_000_000 + "\nenv_file:\n" + "".join(f"- {file.name}\n" for file in files))
    assert set(files_named_by([str(compose)], str(tmp_path))) == set(map(str, [compose, *files]))


def test_a_file_that_is_too_large_is_named(tmp_path, monkeypatch):
    monkeypatch.setattr(compose_definition, "MOST_BYTES", 5)
    (tmp_path / "compose.yml").write_text("services: {}")
    with pytest.raises(Problem, match="is too large to be read"):
        files_named_by([str(tmp_path / "compose.yml")], str(tmp_path))


@pytest.mark.parametrize(
    ("runtime", "main", "other", "is_used"),
    [
        ("docker", "docker-compose.yml", "compose.override.yaml", True),
        ("docker", "compose.yml", "docker-compose.override.yml", True),
        ("docker", "docker-compose.yml", "compose.yaml", True),
        ("docker", "compose.yaml", "docker-compose.yml", False),
        ("docker", "compose.yml", "container-compose.override.yml", False),
        ("docker", "zookeeper.yml", "compose.override.yml", False),
        ("podman", "podman-compose.yml", "container-compose.override.yml", True),
        ("podman", "compose.yaml", "docker-compose.yml", True),
    ],
)
def test_a_new_file_counts_if_compose_uses_it_by_default(tmp_path, runtime, main, other, is_used):
    container = {"runtime": runtime, "compose_files": [str(tmp_path / main)]}
    (tmp_path / main).touch()
    (tmp_path / other).touch()
    check_files(container, {"Created": "2999-01-01T00:00:00Z"})
    if is_used:
        with pytest.raises(Problem, match=f"may also use .*/{other}"):
            check_files(container, {"Created": "2001-01-01T00:00:00Z"})
        container["compose_files"].append(str(tmp_path / other))
    check_files(container, {"Created": "2001-01-01T00:00:00Z"})


def test_a_file_that_only_depends_on_a_service_does_not_define_it():
    text = (
        "volumes:\n  zoo1:\nservices: # all\n## ui\n  ui:\n    depends_on:\n      zoo1:\n  'db':\nnetworks:\n  zoo1:\n"
    )
    assert compose_definition.services_in(text) == ["ui", "db"]
    assert compose_definition.services_in("include:\n  - zoo.yml\n") == []


def test_the_variable_with_the_members_is_named_without_its_value(tmp_path):
    file = tmp_path / ".env"
    file.write_text('PORT=127.0.0.1:2181:2181\n#OLD=a:1:2;b:1:2\nALL="server.1=a:2888:3888 server.2=b:2888:3888"\n')
    assert compose_definition.member_lists([str(file)]) == [(str(file), "ALL")]
