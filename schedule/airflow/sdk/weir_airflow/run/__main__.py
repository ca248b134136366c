"""Starts a warm process: python -m weir_airflow.run FOLDER HOME DIALECT, with the control socket as descriptor 3."""

import os
import socket
import sys

from .. import environment


def main() -> None:
    folder, home, dialect = sys.argv[1:]
    os.environ["AIRFLOW__WORKERS__MISSING_DAG_RETRIES"] = "0"  # a bundle never changes, so waiting cannot help
    environment.prepare(folder, home, dialect == "2")
    from . import preload, process, server

    preload.runtime()
    server.Server(
        socket.socket(fileno=3), lambda file: preload.imports_of(os.path.join(folder, file)), process.main
    ).serve()


main()
