"""Interprets a host's answer about the definition of a container: what a new one is made from, and starts with."""

from __future__ import annotations

import posixpath
from functools import lru_cache
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from zkprov.containers.compose_service import Project, compose_definition, compose_project
from zkprov.containers.config_mount import how_to_keep_config
from zkprov.containers.images import member_variables
from zkprov.containers.inspected import InspectedImage, is_made_from, new_mounts, new_spec
from zkprov.containers.new_start import NewStart, new_start
from zkprov.containers.repeated_start import repeated_start, why_not_repeated
from zkprov.containers.run_command import run_definition
from zkprov.model.container.definition import Definition, UnknownDefinition
from zkprov.model.container.project import ComposeProject
from zkprov.model.container.spec import ContainerSpec, Mount
from zkprov.model.disclosure import public_text, slow_digest
from zkprov.model.host.disk_facts import ConfigOnDisk, Recreation
from zkprov.model.inventory.container import HostContainer
from zkprov.model.limits import TooLarge
from zkprov.model.text.shell import shell_command
from zkprov.observe.host.container.answer import ContainerAnswer, ContainerQuestions, MountPairs, Written
from zkprov.remote.container.paths import PATH_KEY


class ContainerSource(NamedTuple):
    """`spec`: without the image's own variables and command if `image` is None, because the host lacks it.

    `is_created_by_start`: whether each start makes a new container, as `run` does
    `replaces_others`: why creating it may replace other containers too; empty if it does not
    """

    definition: Definition
    image: InspectedImage | None
    spec: ContainerSpec
    start: NewStart
    is_outdated: bool = False
    is_created_by_start: bool = False
    replaces_others: str = ""
    project: ComposeProject | None = None


class NeedsAnswer(Exception):
    """The host must be asked again."""

    def __init__(self, questions: ContainerQuestions) -> None:
        super().__init__()
        self.questions = questions


def new_container(
    container: HostContainer, written: Written, answer: ContainerAnswer, asked: ContainerQuestions
) -> ContainerSource:
    """Raises `UnknownDefinition`, or `NeedsAnswer` if the answer lacks something that the definition names."""
    definition = _definition_of(container, written, answer)
    questions = replace(asked, image=definition.image, volumes=definition.volume_names, env_files=definition.env_files)
    has_volumes = answer.volumes.keys() >= set(definition.volume_names)
    has_env_files = answer.env_files.keys() >= set(definition.env_files)
    if definition.image not in answer.images or not has_volumes or not has_env_files:
        raise NeedsAnswer(questions)

    image = answer.images[definition.image]
    mounts = new_mounts(definition, image, answer.volumes, answer.present)
    questions = replace(questions, mounts=pairs_of(mounts))
    if _with_source(pairs_of(mounts)) != _with_source(answer.mounts):
        raise NeedsAnswer(questions)

    spec = new_spec(definition, image or InspectedImage(""), answer.env_files, answer.hostname)
    files = {path: text for path, text in answer.texts.items() if path not in spec.unknown_files}
    spec = replace(spec, mounts=mounts, files=files, unknown_files=spec.unknown_files.union(answer.unread))
    only_starts = bool(container.unit) and written.words is None
    is_outdated = False
    if answer.present is not None and not only_starts:
        is_outdated = written.is_edited or image is None or not is_made_from(answer.present, spec, image)

    start = new_start(spec)
    is_unpredictable = start.members is None and not start.varies and not _lacking_files(start, answer)
    if is_unpredictable and answer.is_running and not is_outdated:
        if not asked.last_start:
            raise NeedsAnswer(replace(questions, last_start=True))
        start = _by_last_start(start, definition, spec, answer)
    if image is None and not start.unread_files and not _is_known_without_image(start, spec, answer):
        # As for a pod, the name of a known image is enough. Otherwise its entry point and its volumes are needed.
        start = NewStart(why_unknown=_why_no_image(container, definition))
    lacking = _lacking_files(start, answer)
    questions = replace(questions, files=tuple(dict.fromkeys((*asked.files, *lacking))), zoo_cfg=start.zoo_cfg)
    has_other_zoo_cfg = start.zoo_cfg and answer.zoo_cfg not in (start.zoo_cfg, spec.path_on_host(start.zoo_cfg))
    if lacking or (has_other_zoo_cfg and asked.zoo_cfg != start.zoo_cfg):
        raise NeedsAnswer(questions)

    is_created_by_start = written.words is not None or answer.present is None
    project = _compose_files(written, container.service)[1] if written.text is not None else None
    return ContainerSource(
        definition, image, spec, start, is_outdated, is_created_by_start, written.replaces_others, project
    )


def _lacking_files(start: NewStart, answer: ContainerAnswer) -> list[str]:
    return [path for path in start.unread_files if path not in (*answer.texts, *answer.absent, *answer.unread)]


def _is_known_without_image(start: NewStart, spec: ContainerSpec, answer: ContainerAnswer) -> bool:
    """Not if the present data is in a volume that only the image declares. That volume hides a mount above it."""
    present = answer.present.volume_folders if answer.present else {}
    of_image = present.keys() - {mount.target for mount in spec.mounts}
    uses_one = any(Mount(target).contains(path) for target in of_image for path in (start.data_dir, start.data_log_dir))
    return start.members is not None and start.keeps_data and not uses_one


def _by_last_start(unknown: NewStart, definition: Definition, spec: ContainerSpec, answer: ContainerAnswer) -> NewStart:
    """For a container that is not outdated, and whose start zkprov cannot predict."""
    if answer.last_start is None or answer.present is None:
        return unknown
    if definition.hostname not in ("", answer.present.config.hostname):
        return unknown
    if why := why_not_repeated(definition, spec, answer.last_start):
        return replace(unknown, why_unknown=f"{unknown.why_unknown}; {why}")
    return repeated_start(spec, answer.last_start)


def pairs_of(mounts: tuple[Mount, ...]) -> MountPairs:
    return tuple((mount.target, mount.source) for mount in mounts)


def _with_source(mounts: MountPairs) -> set[tuple[str, str]]:
    return {(target, source) for target, source in mounts if source}


def _why_no_image(container: HostContainer, definition: Definition) -> str:
    pull = shell_command("{} pull {}", container.runtime.value, definition.image)
    return f"the host does not have the image {definition.image}; run there: {pull}"


def _definition_of(container: HostContainer, written: Written, answer: ContainerAnswer) -> Definition:
    if written.text is not None:
        definition, _ = _compose_files(written, container.service)
    elif written.words is not None:
        definition = run_definition(written.words, written.variables, written.folder)
    elif answer.present is not None:
        return answer.present.as_definition()
    else:
        raise UnknownDefinition(f"it starts the container {container.name}, which does not exist")

    if definition.name not in ("", container.name):
        raise UnknownDefinition(f"it names the container {definition.name}; correct zkprov_container")
    if container.unit and not definition.name:
        raise UnknownDefinition(f"its container gets a random name; add --name {container.name} to its command")
    if definition.image:
        return definition
    if answer.present is None:
        raise UnknownDefinition("Compose builds its image; give the service the image of a member with `image:`")
    return replace(definition, image=answer.present.config.image)


def _compose_files(written: Written, service: str) -> tuple[Definition, ComposeProject]:
    project = Project(written.folder, written.project, by_podman=written.by_podman)
    definition, services = _service_in(written.text or "", service, project)
    return definition, replace(services, service_file=written.service_file, member_lists=written.member_lists)


@lru_cache(maxsize=256)
def _service_in(text: str, service: str, project: Project) -> tuple[Definition, ComposeProject]:
    import yaml

    from zkprov.inventory.yaml_limits import load_yaml

    try:
        resolved = load_yaml(text, "the output of Compose")
        return compose_definition(resolved, service, project), compose_project(resolved, project, edition=hash(text))
    except (yaml.YAMLError, TooLarge, ValueError):
        raise UnknownDefinition("the output of Compose is not YAML, or too large") from None


def unknown_recreation(container: HostContainer, why: str, answer: ContainerAnswer) -> Recreation:
    """Any start may create such a container again."""
    present = answer.present
    return Recreation(
        source=container.definition,
        why_unknown=public_text(why),
        running_image=present.config.image if present else "",
        is_on_restart=True,
    )


def recreation_of(container: HostContainer, new: ContainerSource, answer: ContainerAnswer) -> Recreation:
    """Its settings have the paths of the host."""
    spec = new.spec
    start = new.start
    recreation = start.as_recreation(container.definition, present_id=None)
    env_files = [answer.env_files[path] for path in new.definition.env_files]
    config = recreation.config
    if config is not None and (file := _on_host(spec, start.members_source)):
        config = ConfigOnDisk(config.members, file)
    return replace(
        recreation,
        config=config,
        settings=_with_host_paths(start, spec),
        image=spec.image if new.definition.image != _id_of(answer) else _name_of_image(answer),
        running_image=_name_of_image(answer),
        is_outdated=new.is_outdated,
        is_on_restart=new.is_outdated or new.is_created_by_start,
        revision=_revision(msgspec.json.encode((new.definition, env_files))),
        zoo_cfg=_on_host(spec, start.zoo_cfg),
        kept_folders=tuple(mount.source for mount in spec.mounts if mount.source and spec.keeps(mount.target)),
        rewrites_config=start.rewrites_config,
        to_keep_config=how_to_keep_config(container, spec, start),
        published=new.definition.published,
        project=new.project,
        variables=member_variables(spec, start.members_source),
    )


def _id_of(answer: ContainerAnswer) -> str:
    return answer.present.image if answer.present else ""


def _name_of_image(answer: ContainerAnswer) -> str:
    return answer.present.config.image if answer.present else ""


def _on_host(spec: ContainerSpec, path: str) -> str:
    """Empty if no mount leads there."""
    return (spec.path_on_host(path) or "") if posixpath.isabs(path) else ""


def _with_host_paths(start: NewStart, spec: ContainerSpec) -> dict[str, str]:
    paths = {key: _on_host(spec, value) for key, value in start.settings.items() if PATH_KEY.fullmatch(key)}
    return start.settings | {key: path for key, path in paths.items() if path}


@lru_cache(maxsize=256)
def _revision(definition: bytes) -> str:
    """The definition has secrets, and a plan stores this."""
    return slow_digest(definition, b"container")[:16]
