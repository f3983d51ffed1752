"""Creates boto3 clients that depend neither on the environment nor on a mocked clock."""

import re
import time
from contextlib import closing, suppress
from email.utils import mktime_tz, parsedate_tz
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

import botocore.session
from boto3.session import Session
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.configprovider import ConstantProvider
from botocore.handlers import BUILTIN_HANDLERS

from ._types import Endpoint

TIMEOUT_SECONDS = 60
# The local clock is trusted within this distance of the server's. S3 tolerates 15 minutes.
CLOCK_TOLERANCE_SECONDS = 60


class Clients:
    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._session = _isolated_session(endpoint)
        # The Date header of the latest response, in seconds. It ignores `advance_clock`.
        self._server_time = CLOCK_TOLERANCE_SECONDS

    def create(self, service: Any, config: Config | None) -> Any:
        """Returns a new boto3 client."""
        # Signature Version 2, the default for presigned URLs, cannot follow `advance_clock`.
        defaults = Config(proxies={}, signature_version="s3v4" if service == "s3" else None)
        client = self._session.client(
            service,
            region_name=self._endpoint.region,
            endpoint_url=self._endpoint.url,
            config=defaults.merge(config) if config else defaults,
        )
        client.meta.events.register_last("request-created", self._correct_signing_time)
        client.meta.events.register("response-received", self._note_response)
        return client

    def _note_response(self, response_dict: Any, **_: object) -> None:
        if response_dict is not None:
            self._note_date(response_dict["headers"].get("date"))

    def _note_date(self, header: str | None) -> None:
        if date := parsedate_tz(header or ""):
            self._server_time = mktime_tz(date)

    def _ask_for_time(self) -> None:
        """Sends a request that is not recorded. http.client ignores the proxy variables."""
        address = urlsplit(self._endpoint.url).netloc
        # If the server is gone, botocore reports that for the actual request.
        with suppress(OSError), closing(HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as http:
            http.request("GET", "/_zs3/health")
            response = http.getresponse()
            response.read()
            self._note_date(response.getheader("date"))

    def _correct_signing_time(self, request: AWSRequest, **_: object) -> None:
        """Signs a request again with the real time if the clock is mocked, as by freezegun."""
        scope = re.search(r"/([^/]+)/(\w+)/aws4_request,", request.headers.get("Authorization", ""))
        if scope is None or self._is_current(request):
            return
        self._ask_for_time()
        if self._is_current(request):
            return
        region, service = scope.groups()
        timestamp = _format_timestamp(self._server_time)
        auth: Any = S3SigV4Auth if service == "s3" else SigV4Auth

        class Signer(auth):  # type: ignore[misc]
            # botocore has no public way to set the signing time.
            def _modify_request_before_signing(self, request: AWSRequest) -> None:
                request.context["timestamp"] = timestamp
                super()._modify_request_before_signing(request)

        Signer(self._session.get_credentials(), service, region).add_auth(request)

    def _is_current(self, request: AWSRequest) -> bool:
        earliest = _format_timestamp(self._server_time - CLOCK_TOLERANCE_SECONDS)
        latest = _format_timestamp(self._server_time + CLOCK_TOLERANCE_SECONDS)
        return earliest <= request.headers.get("X-Amz-Date", "") <= latest


def _format_timestamp(seconds: int) -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(seconds))


def _isolated_session(endpoint: Endpoint) -> Session:
    """Returns a session that ignores the AWS_* variables, the files in ~/.aws, and moto."""
    core = botocore.session.Session()
    store = core.get_component("config_store")
    for name, (_, _, default, _) in core.SESSION_VARIABLES.items():
        store.set_config_provider(name, ConstantProvider(default))
    store.set_config_provider("s3", ConstantProvider(None))
    for name in ("config_file", "credentials_file"):
        store.set_config_provider(name, ConstantProvider(""))
    # Importing moto adds a handler that intercepts the requests of every new session.
    for event, handler, *_ in BUILTIN_HANDLERS:
        if event == "before-send":
            core.unregister(event, handler)
    return Session(endpoint.access_key_id, endpoint.secret_access_key, botocore_session=core)
