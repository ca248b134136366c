"""Runs a PySpark script in this process, with a private server as its child. launcher.go writes the order."""

from __future__ import annotations

import atexit
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import types
from typing import Any

FOLDER = os.path.dirname(os.path.dirname(__file__))


def main() -> None:
    with open(os.path.join(FOLDER, "order.json"), encoding="utf-8") as file:
        order = json.load(file)
    dag_file = DAGFile(order["dag"])
    try:
        if order["requirements"]:
            enter_environment(order)
        sys.path += [path for path in order.get("packages", ()) if path not in sys.path]
        from . import load

        if not order["server"]:
            load.client(order["client"])
            from . import pipelines

            shutil.rmtree(FOLDER)
            return pipelines.main()
        server = dag_file.server = Server(order)
        load.client(order["client"])  # while the server starts
        from . import classic, udfs

        classic.install(server.address(), order["conf"], dag_file.rule_out)
        udfs.install()
    except (Exception, SystemExit):
        dag_file.test()
        raise
    finally:
        shutil.rmtree(FOLDER, ignore_errors=True)
    sys.meta_path.insert(0, dag_file)
    sys.path[:1], sys.argv = order["path"], sys.argv[1:]
    run(os.path.abspath(sys.argv[0]), dag_file)


def enter_environment(order: dict[str, Any]) -> None:
    """Starts again in an environment that has the client. The packages of this interpreter come after its own."""
    if sys.version_info < (3, 14):  # noqa: UP036
        sys.exit(f"weir: PySpark needs Python 3.14, and {sys.executable} is older: name another with --python")
    from weir_worker import environment, errors

    try:
        with contextlib.redirect_stdout(sys.stderr):
            python = environment.interpreter(order["requirements"], order["delta"])
    except errors.Failed as failure:
        sys.exit(f"weir: {failure}\nWEIR_PYTHON_INTERPRETER names an interpreter that has the packages already.")
    with open(os.path.join(FOLDER, "order.json"), "w", encoding="utf-8") as file:
        json.dump(order | {"requirements": "", "packages": sys.path[1:]}, file)
    os.execv(python, [python, "-u", *sys.argv])


class Server:
    """The process of weir-sql. It stops its streams and exits when its input ends, so also if this one is killed."""

    def __init__(self, order: dict[str, Any]) -> None:
        for_udfs = {
            "WEIR_PYTHON_INTERPRETER": sys.executable,
            "PYTHONPATH": os.pathsep.join(order["path"] + sys.path[1:]),
            "WEIR_PYTHON_TIMEOUT": os.environ.get("WEIR_PYTHON_TIMEOUT") or "24h",
        }
        self.owner = os.getpid()
        self.process: Any = subprocess.Popen(
            order["server"],
            env=os.environ | for_udfs,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,  # a script that catches Ctrl-C still needs it
        )
        os.register_at_fork(after_in_child=lambda: self.process.stdin.close())
        atexit.register(self.stop)
        signal.signal(signal.SIGTERM, self.terminate)

    def address(self) -> str:
        return self.process.stdout.readline().decode().strip() or sys.exit(1)  # it has printed the reason

    def stop(self) -> None:
        if os.getpid() != self.owner:
            return
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        self.process.stdin.close()
        if (code := self.process.wait()) < 0:
            print(f"weir: the script's server was killed by signal {-code}", file=sys.stderr)

    def terminate(self, number: int, _: object) -> None:
        self.stop()
        os._exit(128 + number)


class DAGFile:
    """Hands a file back to weir if it imports Airflow before it has a session, in a way that kind.py cannot see."""

    def __init__(self, commands: dict[str, list[str]] | None) -> None:
        self.commands, self.folder, self.env = commands, os.getcwd(), dict(os.environ)
        self.server: Server | None = None

    def rule_out(self) -> None:
        self.commands = None

    def find_spec(self, name: str, path: object, target: object = None) -> None:
        if name == "airflow" and self.commands:
            self.hand_back(self.commands["run"])

    def test(self) -> None:
        """Follows a failure that a DAG file need not have in its own interpreter and folder."""
        if self.commands:
            done = subprocess.run(self.commands["test"], cwd=self.folder, env=self.env, input=b"", capture_output=True)
            if done.returncode == 0:
                self.hand_back(self.commands["run"])

    def hand_back(self, command: list[str]) -> None:
        if self.server:
            self.server.stop()
        shutil.rmtree(FOLDER, ignore_errors=True)
        os.chdir(self.folder)
        os.execve(command[0], command, self.env)


def run(script: str, dag_file: DAGFile) -> None:
    """Unlike runpy, it leaves the script as __main__, for the threads that outlast it."""
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    module.__file__ = script
    try:
        with open(script, "rb") as file:
            code = compile(file.read(), script, "exec", dont_inherit=True)
        exec(code, vars(module))
    except (Exception, KeyboardInterrupt) as error:
        if isinstance(error, (ImportError, FileNotFoundError)) or error.args == ("WEIR_DAG_FOLDER",):
            dag_file.test()
        frames = error.__traceback__.tb_next if error.__traceback__ else None
        sys.excepthook(type(error), error.with_traceback(frames), frames)
        sys.exit(130 if isinstance(error, KeyboardInterrupt) else 1)
