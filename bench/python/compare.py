"""Times suite.py with zs3 and with moto, from the start of pytest to its exit.

Usage: python bench/python/compare.py [ROUNDS]
It needs the packages zs3, pytest and moto[server]. An extra first round warms the caches.
"""

import os
import resource
import subprocess
import sys
import time
from pathlib import Path
from statistics import median

SUBJECTS = {
    "zs3": "zs3",
    "moto_server": "moto's server",
    "moto_in_process": "moto in the test's process",
}


def cpu_seconds():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(subject):
    """Returns the elapsed time of one run, and the CPU time of pytest and its server."""
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "suite.py"]
    environment = {**os.environ, "SUBJECT": subject}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    started, cpu = time.perf_counter(), cpu_seconds()
    run = subprocess.run(
        command, cwd=Path(__file__).parent, env=environment, capture_output=True, text=True
    )
    if run.returncode != 0 or "200 passed" not in run.stdout:
        sys.exit(f"The suite failed with {subject}:\n{run.stdout[-3000:]}{run.stderr}")
    return time.perf_counter() - started, cpu_seconds() - cpu


def main(rounds):
    results = [{subject: measure(subject) for subject in SUBJECTS} for _ in range(1 + rounds)][1:]
    print("| 200 tests, in seconds | Elapsed | CPU |\n| --- | --- | --- |")
    for subject, label in SUBJECTS.items():
        elapsed, cpu = zip(*(result[subject] for result in results), strict=True)
        print(f"| {label} | {median(elapsed):.1f} | {median(cpu):.1f} |")


main(int(sys.argv[1]) if len(sys.argv) > 1 else 3)
