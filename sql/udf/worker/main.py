"""Runs the Python functions of Weir. docs/internals/format/python.md has the protocol."""

from __future__ import annotations

import json
import os
import signal
import struct
import sys

from . import check, environment
from .errors import Failed, Raised

REQUESTS, REPLIES = 3, 4
SIZES = struct.Struct("<II")
RESTARTED = "--in-environment"
CHECKS = "--check" in sys.argv

requests = open(REQUESTS, "rb", buffering=1 << 16)
replies = open(REPLIES, "wb")


def receive() -> tuple[str, bytes]:
    sizes = requests.read(SIZES.size)
    if len(sizes) < SIZES.size:
        os._exit(0)  # threads of the user's code must not keep the process alive
    head, body = SIZES.unpack(sizes)
    return requests.read(head).decode(), requests.read(body)


def send(status: str, body: bytes = b"") -> None:
    replies.write(b"".join((SIZES.pack(len(status), len(body)), status.encode(), body)))
    replies.flush()


def send_error(status: str, error: Exception) -> None:
    send(status, str(error).encode(errors="backslashreplace"))


def start() -> None:
    """Handles the first request, and continues in the interpreter that has the requirements."""
    if RESTARTED not in sys.argv:
        _, requirements = receive()
        if not os.environ.get("WEIR_PYTHON_INTERPRETER"):
            text = requirements.decode()
            # Without --check, an argument is one more package, which is installed without its requirements.
            python = environment.existing(text) if CHECKS else [environment.interpreter(text, *sys.argv[1:])]
            os.execv(python[0], [*python, "-u", "-m", "weir_worker.main", RESTARTED, *sys.argv[1:]])
    os.set_inheritable(REQUESTS, False)
    os.set_inheritable(REPLIES, False)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    if CHECKS:
        sys.addaudithook(check.refuse_connections)
        return
    try:
        import pyarrow
    except ImportError as error:
        raise Failed(f"Python functions need pyarrow, and {sys.executable} cannot import it: {error}") from None
    pyarrow.array([])  # its first call imports pandas, which is too slow for a batch


def serve() -> None:
    if not CHECKS:
        from .function import Function, load_function

    os.chdir("functions")
    sys.path.insert(0, os.getcwd())
    functions: dict[str, Function] = {}
    send("ok")
    while True:
        head, body = receive()
        verb, identity, *declaration = head.split(" ", 2)
        try:
            if verb == "call":
                send("ok", functions[identity].call(body))
            elif verb == "load" and CHECKS:
                send("ok", check.load(json.loads(declaration[0]), body).encode(errors="backslashreplace"))
            elif verb == "load":
                functions[identity] = load_function(json.loads(declaration[0]), body)
                send("ok")
            elif verb == "run":
                __import__(identity).run(json.loads(body))
                send("ok")
            else:
                raise Failed(f"the request {verb} is unknown")
        except Raised as error:
            send_error("raised", error)
        except Failed as error:
            send_error("failed", error)


try:
    start()
except Failed as failure:
    send_error("failed", failure)
else:
    serve()
