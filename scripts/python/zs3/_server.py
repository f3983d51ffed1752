"""`start_server`, and the object that it returns."""

from __future__ import annotations

import os
import warnings
from collections.abc import Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ._child import Child
from ._types import Endpoint, Fault, RecordedRequest

if TYPE_CHECKING:
    from botocore.config import Config
    from mypy_boto3_s3 import S3Client


def start_server(
    *,
    buckets: Sequence[str] = (),
    port: int | None = None,
    data_dir: str | os.PathLike[str] | None = None,
    region: str | None = None,
    access_key_id: str | None = None,
    secret_access_key: str | None = None,
    flags: Sequence[str] = (),
) -> Server:
    """Starts a server for tests on 127.0.0.1. Use the result in a `with` statement, or close it.

    Args:
        buckets: The buckets that exist at the start and after `reset`, such as "site:public".
        port: The port of the S3 API. The default is a free one.
        data_dir: A data directory that is retained on close. The default is a temporary one.
        region: The region that signatures must use. By default every region is accepted.
        access_key_id: The administrator's access key. The default is "minioadmin".
        secret_access_key: The administrator's secret key. The default is "minioadmin".
        flags: Further flags of the `zs3` command, such as "--log=text".

    Raises:
        ServerError: The server cannot start. The message is the server's own.
    """
    for name, value in (("buckets", buckets), ("flags", flags)):
        if isinstance(value, str):
            raise TypeError(f"{name} must be a list of strings, not a string")
    if (access_key_id is None) != (secret_access_key is None):
        raise TypeError("set both access_key_id and secret_access_key, or neither")
    options = {
        "buckets": list(buckets),
        "port": port,
        "dataDir": None if data_dir is None else os.fspath(data_dir),
        "region": region,
        "accessKeyId": access_key_id,
        "secretAccessKey": secret_access_key,
        "flags": list(flags),
    }
    child = Child()
    try:
        child.send(_without_none(options))
        return Server(child)
    except BaseException:
        child.close()
        raise


class Server:
    """A running server. Its methods raise ServerError if the server refuses the call."""

    url: str
    """The address of the S3 API, such as `http://127.0.0.1:40123`."""
    data_dir: Path
    """The absolute path of the data directory."""
    client: S3Client
    """A boto3 client for S3, with the administrator's credentials."""

    def __init__(self, child: Child) -> None:
        # boto3 loads while the server starts, and not at all for the `zs3` command.
        from ._clients import Clients

        report = child.receive()["endpoint"]
        self.url = report["url"]
        self.data_dir = Path(report["dataDir"])
        self._child = child
        self._endpoint = Endpoint(
            self.url, report["region"], report["accessKeyId"], report["secretAccessKey"]
        )
        self._clients = Clients(self._endpoint)
        self.client = self.create_client()

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<zs3.Server {self.url}>"

    def create_client(self, service: str = "s3", *, config: Config | None = None) -> Any:
        """Returns a new boto3 client for "s3", "iam" or "sts"."""
        return self._clients.create(service, config)

    @property
    def env(self) -> dict[str, str]:
        """The environment variables that direct the AWS CLI and SDKs to this server."""
        return {
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ENDPOINT_URL_S3": self.url,  # An inherited value would override AWS_ENDPOINT_URL.
            "AWS_REGION": self._endpoint.region,
            "AWS_DEFAULT_REGION": self._endpoint.region,
            "AWS_ACCESS_KEY_ID": self._endpoint.access_key_id,
            "AWS_SECRET_ACCESS_KEY": self._endpoint.secret_access_key,
            # An inherited token would not match these credentials. botocore reads both names.
            "AWS_SESSION_TOKEN": "",
            "AWS_SECURITY_TOKEN": "",
        }

    def reset(self) -> None:
        """Restores the initial, empty buckets, and removes all other data, faults and records."""
        self._child.call("reset", {})

    def inject(
        self,
        fault: Fault,
        *,
        operation: str | None = None,
        bucket: str | None = None,
        key_prefix: str | None = None,
        times: int | None = None,
        probability: float | None = None,
        seed: int | None = None,
    ) -> None:
        """Applies a fault to the requests that match all of the given filters.

        Args:
            fault: An S3 error code such as "SlowDown", or a dictionary such as `{"kind": "cut"}`.
            operation: The name of an S3 operation, such as "PutObject".
            bucket: The bucket of the request. For a copy, this is the destination.
            key_prefix: A prefix of the object key.
            times: The number of requests to affect. By default the rule applies until `reset`.
            probability: The chance, from 0 to 1, that a request is affected. The default is 1.
            seed: The seed for `probability`, by default 0.
        """
        rule = {
            "fault": fault,
            "operation": operation,
            "bucket": bucket,
            "keyPrefix": key_prefix,
            "times": times,
            "probability": probability,
            "seed": seed,
        }
        self._child.call("inject", _without_none(rule))

    def advance_clock(self, duration: timedelta | str) -> datetime:
        """Moves the server's clock forward by a timedelta, or by a duration such as "31d".

        Returns the server's new time when the work that became due is finished.
        """
        if not isinstance(duration, timedelta | str):
            raise TypeError('duration must be a timedelta, or a string such as "90s"')
        value = duration if isinstance(duration, str) else duration // timedelta(milliseconds=1)
        now = self._child.call("advance-clock", {"duration": value})["now"]
        return datetime.fromisoformat(now.replace("Z", "+00:00"))

    def requests(self) -> list[RecordedRequest]:
        """Lists the requests since the start or the last `reset`, in the order of their arrival."""
        result = self._child.call("requests", {})
        if result["dropped"]:
            warnings.warn(f"zs3 dropped the {result['dropped']} oldest requests", stacklevel=2)
        return [
            RecordedRequest(
                operation=request.get("operation"),
                bucket=request.get("bucket"),
                key=request.get("key"),
                status=request.get("status"),
                error=request.get("error"),
                fault=request.get("fault"),
                method=request["method"],
                request_id=request["requestId"],
            )
            for request in result["requests"]
        ]

    def close(self) -> None:
        """Stops the server and removes its temporary directory. Idempotent."""
        self.client.close()
        self._child.close()


def _without_none(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}
