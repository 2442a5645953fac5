from tests.unit.receivers import hook_fixture  # noqa: F401
