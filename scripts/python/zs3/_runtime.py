"""Locates Deno and the bundles. The build also runs this file, outside of its package."""

import os
from pathlib import Path

PACKAGE = Path(__file__).absolute().parent

# These arguments make Deno ignore the configuration of the user's project.
DENO_RUN = ("run", "--no-config", "--no-lock", "--no-prompt", "--unstable-net")


def locate_deno() -> str:
    """Returns the executable of the package `deno`, and never another one on the PATH."""
    from importlib.metadata import files

    from deno import find_deno_bin  # type: ignore[import-untyped]

    # find_deno_bin misses layered environments, such as the one in which pip builds a wheel.
    for file in files("deno") or []:
        if file.name in ("deno", "deno.exe") and os.path.isfile(path := str(file.locate())):
            return os.path.normpath(path)
    return str(find_deno_bin())  # `pip install --target` records a wrong path.


def deno_environment() -> dict[str, str]:
    """Returns this process's environment, without the options that are meant for Node.js."""
    inherited = {name: value for name, value in os.environ.items() if name != "NODE_OPTIONS"}
    return {**inherited, "DENO_NO_UPDATE_CHECK": "1"}
