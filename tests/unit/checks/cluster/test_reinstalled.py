import pytest

from zkprov.checks.cluster.reinstalled import files_to_move


@pytest.mark.parametrize("file", ["/etc/zoo.cfg", "/opt/zookeeper/zoo.cfg", "/etc/kafka/zookeeper.properties"])
def test_a_folder_with_other_files_stays(file):
    assert files_to_move(file) == file


def test_debians_placeholder_for_myid_is_moved_too():
    assert files_to_move("/etc/zookeeper/conf/zoo.cfg") == "/etc/zookeeper/conf"
