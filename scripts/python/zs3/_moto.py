"""Lets moto answer for the services that zs3 lacks.

Every client keeps zs3 as its endpoint, so no request can reach AWS. moto recognizes a service by
its host name at AWS, so it receives a copy of the request with that name.
"""

import copy
import sys
from functools import cache
from typing import Any
from urllib.parse import urlsplit

from botocore import handlers
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from botocore.loaders import create_loader
from botocore.regions import EndpointResolver

from ._server import Server

OWN_SERVICES = ("s3", "iam", "sts")
# The access keys that `mock_aws` and the fixture in moto's manual put into the environment.
MOTO_ACCESS_KEYS = ("FOOBARKEY", "testing")

# The credentials of this process's servers, by host and port.
_credentials: dict[str, Credentials] = {}


def share_with_moto(server: Server) -> None:
    """Adds the handlers to all sessions that are created from now on. Idempotent."""
    if not _credentials:
        builtin: Any = handlers.BUILTIN_HANDLERS
        builtin.append(("before-call", _name_aws_host))
        builtin.append(("before-send", _send_to_moto))
        builtin.extend((f"before-sign.{name}", _restore_credentials) for name in OWN_SERVICES)
    _credentials[urlsplit(server.url).netloc] = Credentials(
        server.env["AWS_ACCESS_KEY_ID"], server.env["AWS_SECRET_ACCESS_KEY"]
    )


def _restore_credentials(request: Any, request_signer: Any, **_: Any) -> None:
    own = _credentials.get(urlsplit(request.url).netloc)
    if own and getattr(request_signer._credentials, "access_key", None) in MOTO_ACCESS_KEYS:
        request.context.setdefault("signing", {})["request_credentials"] = own


def _name_aws_host(event_name: str, model: Any, params: Any, context: Any, **_: Any) -> None:
    if _is_for_moto(event_name, params["url"]):
        service, region = model.service_model.endpoint_prefix, context["client_region"]
        known = _resolver().construct_endpoint(service, region) or {}
        params["headers"]["Host"] = known.get("hostname", f"{service}.{region}.amazonaws.com")


def _send_to_moto(event_name: str, request: Any, **_: Any) -> Any:
    if not _is_for_moto(event_name, request.url):
        return None
    host = request.headers["Host"]
    mocked = copy.copy(request)
    netloc = host.decode() if isinstance(host, bytes) else host
    mocked.url = urlsplit(request.url)._replace(scheme="https", netloc=netloc).geturl()
    moto: Any = sys.modules.get("moto.core.models")
    response = moto and moto.botocore_stubber(event_name, mocked)
    if response is not None:
        return response
    service, operation = event_name.split(".")[1:]
    message = f"zs3_env blocks requests to AWS, and zs3 has no {service}: use moto's mock_aws"
    raise ClientError({"Error": {"Code": "NotImplemented", "Message": message}}, operation)


def _is_for_moto(event_name: str, url: str) -> bool:
    # Some operations put a prefix before the endpoint's host name.
    is_own_host = urlsplit(url).netloc.endswith(tuple(_credentials))
    return is_own_host and event_name.split(".")[1] not in OWN_SERVICES


@cache
def _resolver() -> Any:
    return EndpointResolver(create_loader().load_data("endpoints"))
