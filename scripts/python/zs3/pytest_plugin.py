"""The settings and fixtures, which pytest loads through the package's entry point."""

from collections.abc import Iterator

import pytest

from ._environment import apply_environment, refuse_earlier_clients
from ._server import Server, start_server
from ._types import ServerError

# The server that `zs3_env` started, and its changes to the environment.
SERVER = pytest.StashKey[Server]()
PATCH = pytest.StashKey[pytest.MonkeyPatch]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("zs3_env", "Direct all default AWS clients to zs3.", "bool", default=False)
    parser.addini("zs3_buckets", "The buckets that exist at the start of each test.", "args")
    parser.addini("zs3_flags", "Further flags of the zs3 command.", "args")


@pytest.hookimpl(hookwrapper=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> Iterator[None]:
    """Starts the server before conftest.py or pytest-django imports the application."""
    if early_config.getini("zs3_env"):
        refuse_earlier_clients()
        try:
            server = early_config.stash[SERVER] = _start(early_config)
        except ServerError as error:
            raise pytest.UsageError(f"zs3 cannot start: {error}") from error
        patch = early_config.stash[PATCH] = pytest.MonkeyPatch()
        early_config.add_cleanup(server.close)
        # The patch is never undone, because exit handlers and threads outlive pytest's cleanup.
        apply_environment(server, patch)
    yield


class _Restorer:
    """Overrides plugins such as pytest-env, which set variables after the wrapper above."""

    def pytest_load_initial_conftests(self, early_config: pytest.Config) -> None:
        if SERVER in early_config.stash:
            apply_environment(early_config.stash[SERVER], early_config.stash[PATCH])


def pytest_plugin_registered(plugin: object, manager: pytest.PytestPluginManager) -> None:
    """Keeps `_Restorer` the newest plugin, which runs right after the hooks marked `tryfirst`."""
    if hasattr(plugin, "pytest_load_initial_conftests") and not isinstance(plugin, _Restorer):
        if manager.has_plugin("zs3-restorer"):
            manager.unregister(name="zs3-restorer")
        manager.register(_Restorer(), "zs3-restorer")


@pytest.fixture(scope="session")
def zs3_server(pytestconfig: pytest.Config) -> Iterator[Server]:
    """The server of this session or xdist worker."""
    if SERVER in pytestconfig.stash:
        yield pytestconfig.stash[SERVER]
    else:
        with _start(pytestconfig) as server:
            yield server


@pytest.fixture
def zs3(zs3_server: Server, pytestconfig: pytest.Config) -> Server:
    """An S3 server that was reset for this test, with a boto3 client in `zs3.client`."""
    if pytestconfig.stash.get(SERVER, zs3_server) is not zs3_server:
        raise pytest.UsageError(
            "zs3_env directs clients to its own server, so the fixture zs3_server cannot be "
            "overridden. Use the settings zs3_buckets and zs3_flags instead."
        )
    zs3_server.reset()
    return zs3_server


def _start(config: pytest.Config) -> Server:
    return start_server(buckets=config.getini("zs3_buckets"), flags=config.getini("zs3_flags"))
