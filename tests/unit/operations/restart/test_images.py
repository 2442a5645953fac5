"""The release in the tag of an image."""

import pytest

from zkprov.operations.restart.images import release_of_image


@pytest.mark.parametrize(
    ("image", "release"),
    [
        ("zookeeper:3.9.5", "3.9.5"),
        ("registry.example:5000/bitnami/zookeeper:3.9.3-debian-12-r1", "3.9.3"),
        ("zookeeper:v3.8.6@sha256:" + "3" * 64, "3.8.6"),
        ("registry.example:5000/zookeeper", "None"),
        ("zookeeper@sha256:" + "3" * 64, "None"),
        ("zookeeper:3.9", "None"),
        ("confluentinc/cp-zookeeper:7.6.0", "None"),
    ],
)
def test_the_release_in_a_tag(image: str, release: str) -> None:
    assert str(release_of_image(image)) == release
