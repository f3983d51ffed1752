"""The fixtures, which pytest loads through the package's entry point."""

from collections.abc import Iterator

import pytest

from ._server import Server, start_server


@pytest.fixture(scope="session")
def zs3_server() -> Iterator[Server]:
    """The server of this session or xdist worker. Override this fixture to pass options."""
    with start_server() as server:
        yield server


@pytest.fixture
def zs3(zs3_server: Server) -> Server:
    """An S3 server that was reset for this test, with a boto3 client in `zs3.client`."""
    zs3_server.reset()
    return zs3_server
