"""Starts zs3, an S3-compatible server, from tests. `zs3 help python` prints the manual."""

from ._server import Server, start_server
from ._types import Fault, RecordedRequest, ServerError

__all__ = ["Fault", "RecordedRequest", "Server", "ServerError", "start_server"]
