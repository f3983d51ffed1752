"""Creates boto3 clients that do not depend on the environment."""

from typing import Any

import botocore.session
from boto3.session import Session
from botocore.config import Config
from botocore.configprovider import ConstantProvider
from botocore.handlers import BUILTIN_HANDLERS

from ._types import Endpoint


class Clients:
    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._session = _isolated_session(endpoint)

    def create(self, service: Any, config: Config | None) -> Any:
        """Returns a new boto3 client."""
        # Signature Version 2, the default for presigned URLs, cannot follow `advance_clock`.
        defaults = Config(proxies={}, signature_version="s3v4" if service == "s3" else None)
        return self._session.client(
            service,
            region_name=self._endpoint.region,
            endpoint_url=self._endpoint.url,
            config=defaults.merge(config) if config else defaults,
        )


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
