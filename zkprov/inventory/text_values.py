"""Converts values that Ansible passes as text (INI files, `-e`, templates) into what YAML would give."""

from __future__ import annotations

# The words that Ansible knows, in any case (`ansible.module_utils.parsing.convert_bool`).
_TRUE = frozenset({"true", "yes", "on", "1", "y", "t"})
_FALSE = frozenset({"false", "no", "off", "0", "n", "f"})


def unquoted(value: object) -> object:
    """Text without blanks around it and without one pair of quotes. Other values are returned as they are."""
    if not isinstance(value, str):
        return value
    text = value.strip()
    for quote in ("'", '"'):
        if text.startswith(quote) and text.endswith(quote) and text.count(quote) == 2:
            return text[1:-1].strip()
    return text


def truth_of(value: object) -> bool:
    """Raises ValueError for a value that is neither true nor false."""
    word = str(unquoted(value)).lower() if isinstance(value, str | int) else ""
    if word not in _TRUE | _FALSE:
        raise ValueError(f"neither true nor false: {value!r:.60}")
    return word in _TRUE


def structured(value: object) -> object:
    """The list or dictionary that a text with brackets stands for in YAML or JSON. Other values stay as they are.

    Raises `TooLarge`.
    """
    text = unquoted(value)
    if not isinstance(text, str) or not text.startswith(("[", "{")) or text.startswith(("{{", "{%", "{#")):
        return value
    import yaml

    from zkprov.inventory.yaml_limits import load_yaml

    try:
        return load_yaml(text, "a value in the inventory")
    except yaml.YAMLError:
        return value
