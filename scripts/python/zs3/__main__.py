"""The `zs3` command, which runs the bundle in Deno."""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from ._runtime import DENO_RUN, PACKAGE, deno_environment, locate_deno

# See scripts/build/compile.ts.
PERMISSIONS = [f"--allow-{name}" for name in ("net", "read", "write", "env", "sys", "ffi")]
HEAP_FLAG = "--v8-flags=--max-semi-space-size=4,--no-allocation-site-pretenuring,--expose-gc"
# See findCgroupLimit in src/base/memory.ts.
CGROUP_V1_LIMIT = Path("/sys/fs/cgroup/memory/memory.limit_in_bytes")


def main() -> None:
    bundle = str(PACKAGE / "bundles" / "zs3.js")
    command = [locate_deno(), *DENO_RUN, *PERMISSIONS, HEAP_FLAG, bundle, *sys.argv[1:]]
    if sys.platform == "win32":
        # Windows cannot replace a process, so this one waits for Deno.
        from ._windows_job import end_children_on_exit

        end_children_on_exit()
        # The console sends these to both processes, and the server needs time to drain.
        for number in (signal.SIGINT, signal.SIGBREAK):
            signal.signal(number, lambda *_: None)
        sys.exit(subprocess.call(command, env=deno_environment()))
    else:
        environment = deno_environment()
        with suppress(OSError):
            environment.setdefault("ZS3_CGROUP_MEMORY_BYTES", CGROUP_V1_LIMIT.read_text().strip())
        os.execve(command[0], command, environment)


if __name__ == "__main__":
    main()
