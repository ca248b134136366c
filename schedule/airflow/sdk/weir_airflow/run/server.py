"""Forks one process for each request, and kills whatever such a process leaves behind.

A request is the name of a DAG file with three descriptors: the task's socket, its output, and a pipe. The pipe gets
one line with the process id and one with the exit code, which is negative for a signal.
"""

from __future__ import annotations

import contextlib
import ctypes
import gc
import os
import select
import signal
import socket
import traceback
from collections.abc import Callable
from typing import NoReturn

import psutil

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
prctl = ctypes.CDLL(None).prctl


class Server:
    """A process group cannot contain a task, because BashOperator starts a new session. Instead each task adopts its
    orphaned descendants, and this process adopts them when the task ends. So a child that is no task is a leftover."""

    def __init__(self, control: socket.socket, preload: Callable[[str], None], run: Callable[[], int]) -> None:
        self.control, self.preload, self.run = control, preload, run
        self.tasks: dict[int, int] = {}  # status pipes by process id
        self.woken, self.wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)

    def serve(self) -> NoReturn:
        """Serves until the control socket closes, which it also does when the task manager dies."""
        prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(self.wake, warn_on_full_buffer=False)
        try:
            while True:
                ready, _, _ = select.select([self.control.fileno(), self.woken], [], [])
                if self.woken in ready:
                    os.read(self.woken, 4096)
                    self.reap()
                if self.control.fileno() in ready:
                    file, descriptors, _, _ = socket.recv_fds(self.control, 8192, 3)
                    if not file:
                        break
                    self.preload(os.fsdecode(file))
                    self.fork(*descriptors)
        finally:
            self.tasks.clear()
            self.kill_leftovers()
        os._exit(0)

    def fork(self, requests: int, output: int, status: int) -> None:
        gc.freeze()  # a collection in the child would copy every page that has an object
        pid = os.fork()
        if pid == 0:
            self.become_task(requests, output, status)
        os.close(requests)
        os.close(output)
        self.tasks[pid] = status
        report(status, pid)

    def become_task(self, requests: int, output: int, status: int) -> NoReturn:
        code = 1
        try:
            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            os.setpgid(0, 0)
            prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            prctl(PR_SET_PDEATHSIG, int(signal.SIGKILL), 0, 0, 0)
            for standard, descriptor in enumerate((requests, output, output)):
                os.dup2(descriptor, standard)
            for descriptor in (
                self.control.detach(),
                self.woken,
                self.wake,
                requests,
                output,
                status,
                *self.tasks.values(),
            ):
                os.close(descriptor)
            code = self.run()
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(code)

    def reap(self) -> None:
        for pid in list(self.tasks):
            ended, state = os.waitpid(pid, os.WNOHANG)
            if ended:
                status = self.tasks.pop(pid)
                self.kill_leftovers()
                report(status, os.waitstatus_to_exitcode(state))
                os.close(status)

    def kill_leftovers(self) -> None:
        foreign: set[int] = set()  # they run as another user
        while leftovers := children() - self.tasks.keys() - foreign:
            for pid in leftovers:
                try:
                    os.kill(pid, signal.SIGKILL)
                    os.waitpid(pid, 0)
                except PermissionError:
                    foreign.add(pid)


def children() -> set[int]:
    try:
        with open(f"/proc/self/task/{os.getpid()}/children", encoding="ascii") as listing:
            return {int(pid) for pid in listing.read().split()}
    except FileNotFoundError:  # the kernel was built without this file
        return {child.pid for child in psutil.Process().children()}


def report(status: int, number: int) -> None:
    with contextlib.suppress(BrokenPipeError):  # the task was cancelled before it started
        os.write(status, b"%d\n" % number)
