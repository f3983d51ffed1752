"""The types of the testing API. `zs3 help python` describes them."""

from dataclasses import dataclass, field
from typing import Literal, TypeAlias, TypedDict


class ServerError(Exception):
    """The server did not start, refused a call, or is no longer running."""


@dataclass(frozen=True)
class Endpoint:
    url: str
    region: str
    access_key_id: str
    secret_access_key: str = field(repr=False)


@dataclass(frozen=True)
class RecordedRequest:
    """A request that the server received. Fields that do not apply are None."""

    operation: str | None
    bucket: str | None
    key: str | None
    status: int | None
    """The HTTP status. It is None while the request is running, and if its upload was cut."""
    error: str | None
    """The S3 error code, such as "NoSuchKey"."""
    fault: str | None
    """The kind of the fault that was injected."""
    method: str
    request_id: str


class _ErrorDetails(TypedDict, total=False):
    code: str
    status: int


class _Error(_ErrorDetails):
    kind: Literal["error", "errorAfterWrite", "errorIn200"]


class _Delay(TypedDict):
    kind: Literal["delay"]
    ms: float


class _Bandwidth(TypedDict):
    kind: Literal["bandwidth"]
    bytesPerSecond: int


class _CutDetails(TypedDict, total=False):
    afterBytes: int


class _Cut(_CutDetails):
    kind: Literal["cut"]


Fault: TypeAlias = str | _Error | _Delay | _Bandwidth | _Cut
"""An S3 error code such as "SlowDown", or a dictionary such as `{"kind": "cut"}`."""
