"""The pictures of the docs: a git host can show them, and they have nothing of the machine that made them."""

from __future__ import annotations

from xml.etree import ElementTree

import pyte

from tools.docs_generator.pictures import COLOURS, FOLDER, REPORT_BYTES, private_words, terminal_svg


def test_words_keep_their_columns_colours_and_characters() -> None:
    screen = pyte.Screen(20, 5)
    pyte.Stream(screen).feed("a<b  \x1b[1;32mdone\x1b[0m\r\n     next")
    words = {word.text: word.attrib for word in ElementTree.fromstring(terminal_svg(screen)).findall(".//{*}text")}
    assert list(words) == ["a<b", "done", "next"]
    assert (words["done"]["fill"], words["done"]["font-weight"]) == (COLOURS["green"], "bold")
    assert words["done"]["x"] == words["next"]["x"]


def test_finds_a_folder_of_this_machine() -> None:
    assert private_words("inventory /scratch/x1/hosts.yml", "/scratch/x1") == ["/scratch/x1"]
    assert private_words("inventory ~/hosts.yml, run by ops@admin", "/scratch/x1") == []


def test_the_committed_pictures_are_plain_and_small() -> None:
    drawn = ElementTree.parse(FOLDER / "add-node.svg")
    assert {part.tag.rpartition("}")[2] for part in drawn.iter()} == {"svg", "title", "rect", "circle", "g", "text"}
    assert max(picture.stat().st_size for picture in FOLDER.glob("*.png")) <= REPORT_BYTES
