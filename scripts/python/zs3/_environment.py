"""Directs default AWS clients to a server, as src/server/library/apply_env.ts does."""

import gc
import os
import re
import sys
from typing import Any

import pytest

from ._server import Server

# The variables that select an account or an endpoint. An application's own, such as
# AWS_STORAGE_BUCKET_NAME, remain.
ACCOUNT_VARIABLE = re.compile(
    "AWS_.*(ENDPOINT|PROFILE|ACCESS_KEY|SECRET_KEY|TOKEN|CREDENTIAL|ROLE_ARN|DEFAULTS_MODE)"
)

# The URLs of this process's servers. There are several if it calls `pytest.main` repeatedly.
_own_urls: set[str] = set()


def apply_environment(server: Server, patch: pytest.MonkeyPatch) -> None:
    """Sets the server's variables, and hides all other credentials and endpoints. Idempotent."""
    # pytest loads this module in every run, and botocore is slow to import.
    from ._moto import share_with_moto

    share_with_moto(server)
    _own_urls.add(server.url)
    for name in filter(ACCOUNT_VARIABLE.match, list(os.environ)):
        patch.delenv(name)
    direct = os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or "127.0.0.1"
    if direct != "*" and "127.0.0.1" not in direct.split(","):
        direct += ",127.0.0.1"
    files = ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "BOTO_CONFIG"]
    variables = {
        **server.env,
        **dict.fromkeys(files, os.devnull),
        **dict.fromkeys(["no_proxy", "NO_PROXY"], direct),
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    for name, value in variables.items():
        patch.setenv(name, value)
    patch.setattr("boto3.DEFAULT_SESSION", None)  # It caches credentials and profiles.


def refuse_earlier_clients() -> None:
    """Raises UsageError if a client exists already, because its account cannot be changed."""
    module: Any = sys.modules.get("botocore.client")
    if module is None:
        return
    # `isinstance` would evaluate lazy objects, such as Django's settings.
    clients = (each for each in gc.get_objects() if issubclass(type(each), module.BaseClient))
    if any(client.meta.endpoint_url not in _own_urls for client in clients):
        raise pytest.UsageError(
            "zs3_env: a plugin created an AWS client before zs3 could set the environment, so "
            "tests could reach a real account. Load it with pytest_plugins in conftest.py instead."
        )
