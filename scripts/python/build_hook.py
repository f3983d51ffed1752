"""Adds the JavaScript bundles to the wheel. They are the same as in the npm package."""

import runpy
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class BundleHook(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            raise RuntimeError("zs3 cannot be installed in editable mode. Install it without -e.")
        runtime = runpy.run_path(str(Path(__file__).with_name("zs3") / "_runtime.py"))
        self._output = TemporaryDirectory(prefix="zs3-wheel-")
        output = Path(self._output.name)
        command = [runtime["locate_deno"](), "run", "-A", "scripts/npm/build.ts", str(output)]
        subprocess.run(command, cwd=self.root, env=runtime["deno_environment"](), check=True)
        for path in [output / "LICENSES.txt", *output.rglob("*.js")]:
            name = path.relative_to(output).as_posix()
            build_data["force_include"][str(path)] = f"zs3/bundles/{name}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._output.cleanup()
