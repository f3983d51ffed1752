"""Ties child processes to this one with a Windows job object."""

import ctypes
import sys
from ctypes import wintypes

assert sys.platform == "win32"

JOB_OBJECT_EXTENDED_LIMIT_INFORMATION = 9
JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE = 0x2000


class ExtendedLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION on 64-bit Windows, the only kind that Deno supports."""

    _fields_ = (
        ("time_limits", ctypes.c_int64 * 2),
        ("limit_flags", wintypes.DWORD),
        ("other_limits", ctypes.c_uint64 * 15),
    )


def end_children_on_exit() -> None:
    """Makes Windows end all later children when this process ends, even if it is killed."""
    kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
    kernel32.CreateJobObjectW.restype = wintypes.HANDLE
    kernel32.GetCurrentProcess.restype = wintypes.HANDLE
    # The handle is not inherited, and stays open until this process ends.
    job = wintypes.HANDLE(kernel32.CreateJobObjectW(None, None))
    limits = ExtendedLimits(limit_flags=JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
    if not (
        job
        and kernel32.SetInformationJobObject(
            job, JOB_OBJECT_EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits)
        )
        and kernel32.AssignProcessToJobObject(job, wintypes.HANDLE(kernel32.GetCurrentProcess()))
    ):
        raise ctypes.WinError(ctypes.get_last_error())
