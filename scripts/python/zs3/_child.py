"""Runs a server in Deno, with the protocol of src/server/library/child_process.ts.

The child stops when its stdin closes, which also happens when this process is killed.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from io import BufferedReader, FileIO
from subprocess import PIPE, Popen
from threading import Lock, Timer
from typing import Any, cast

from ._runtime import DENO_RUN, PACKAGE, locate_deno
from ._types import ServerError

# The time after which a child that has not answered or stopped counts as hung, and is killed.
TIMEOUT_SECONDS = 120

# The child inherits only the variables that locate programs, certificates and directories. They
# are read on import, before a test can clear them.
INHERITED = {
    name: os.environ[name]
    for name in (
        *("PATH", "SYSTEMROOT", "TZ", "LD_LIBRARY_PATH", "NIX_LD", "NIX_LD_LIBRARY_PATH"),
        *("USERPROFILE", "LOCALAPPDATA", "XDG_CACHE_HOME", "DENO_DIR"),
        *("TMPDIR", "TEMP", "TMP"),
        *("DENO_CERT", "DENO_TLS_CA_STORE", "SSL_CERT_DIR", "SSL_CERT_FILE"),
    )
    if name in os.environ
}
HOME = os.environ.get("HOME", "/dev/null")

# The open pipes to all children. This set also keeps a server running that has no other reference.
_pipes: set[FileIO] = set()


class Child:
    """A Deno process that answers each line of JSON with one line."""

    def __init__(self) -> None:
        self._process = _spawn()
        # This pipe is unbuffered, so that a forked process can close it without a lock.
        self._stdin = cast(FileIO, self._process.stdin)
        self._stdout = BufferedReader(cast(FileIO, self._process.stdout))
        self._lock = Lock()
        self._unanswered = 0
        _pipes.add(self._stdin)

    def call(self, name: str, fields: Mapping[str, object]) -> Any:
        """Calls an endpoint of the testing API, and returns its result."""
        if self._stdin.closed:
            raise ServerError("the server is closed, or was started by another process")
        with self._lock:
            self.send({"name": name, "input": fields})
            return self.receive(f"zs3 refused {name}: ")["result"]

    def send(self, message: Mapping[str, object]) -> None:
        line = json.dumps(message, allow_nan=False).encode() + b"\n"
        with suppress(OSError):  # The child has ended, which `receive` reports.
            while line:
                line = line[self._stdin.write(line) :]
        self._unanswered += 1

    def receive(self, error_prefix: str = "") -> Any:
        """Returns the answer to the latest message, and skips those of interrupted calls."""
        with self._killed_if_hung():
            while self._unanswered > 0:
                line = self._stdout.readline()
                if not line.endswith(b"\n"):
                    raise ServerError(f"zs3 ended unexpectedly, with status {self._process.wait()}")
                self._unanswered -= 1
        answer = json.loads(line)
        if "error" in answer:
            raise ServerError(error_prefix + answer["error"])
        return answer

    def close(self) -> None:
        self._stdin.close()
        _pipes.discard(self._stdin)
        with self._killed_if_hung():
            self._process.wait()
        self._stdout.close()

    @contextmanager
    def _killed_if_hung(self) -> Iterator[None]:
        timer = Timer(TIMEOUT_SECONDS, self._process.kill)
        timer.daemon = True
        with suppress(RuntimeError):  # Python 3.12 starts no threads in atexit handlers.
            timer.start()
        try:
            yield
        finally:
            timer.cancel()


def _spawn() -> Popen[bytes]:
    # The child is detached so that Ctrl-C does not kill it before it has cleaned up.
    detached: dict[str, Any]
    if sys.platform == "win32":
        detached = {"creationflags": subprocess.CREATE_NO_WINDOW}
    else:
        detached = {"start_new_session": True}
    deno = locate_deno()
    return Popen(
        [deno, *DENO_RUN, "-A", str(PACKAGE / "child.js")],
        bufsize=0,
        stdin=PIPE,
        stdout=PIPE,
        env={**_home_variables(deno), **INHERITED, "DENO_NO_UPDATE_CHECK": "1", "NO_COLOR": "1"},
        **detached,
    )


def _home_variables(deno: str) -> dict[str, str]:
    """Hides `~/.npmrc` from Deno, as `childEnvironment` in child_process.ts does."""
    caches = "Library/Caches" if sys.platform == "darwin" else ".cache"
    variables = {"HOME": f"{deno}.no-home", "XDG_CACHE_HOME": f"{HOME}/{caches}"}
    return {} if sys.platform == "win32" else variables


def _close_pipes() -> None:
    """Closes a forked process's copies of the pipes, which would keep the servers running."""
    while _pipes:
        _pipes.pop().close()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_close_pipes)
