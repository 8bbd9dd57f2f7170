"""The system calls for process file descriptors. A Python that was built with old kernel headers, as conda-forge's is, lacks its own functions for them."""

import ctypes
import os

# The numbers are the same on amd64 and arm64.
SEND_SIGNAL, OPEN, GETFD = 424, 434, 438
LIBC = ctypes.CDLL(None, use_errno=True)


def call(*arguments: int) -> int:
    result: int = LIBC.syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_process(pid: int) -> int:
    return call(OPEN, pid, 0)


def send_signal(process: int, number: int) -> None:
    call(SEND_SIGNAL, process, number, 0, 0)


def duplicate(process: int, descriptor: int) -> int:
    return call(GETFD, process, descriptor, 0)
