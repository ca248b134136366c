"""Builds one virtual environment for each set of requirements."""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from .errors import Failed


def cache() -> Path:
    named = os.environ.get("WEIR_PYTHON_CACHE")
    folder = Path(named or Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "weir", "python"))
    if not folder.is_absolute():
        raise Failed(f"the cache of Python environments is {folder}: set WEIR_PYTHON_CACHE to an absolute path")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        return folder
    except OSError:
        if named:
            raise
    folder = Path(tempfile.gettempdir(), f"weir-environments-{os.getuid()}")  # a service user often has no home
    folder.mkdir(mode=0o700, exist_ok=True)
    if folder.lstat().st_uid != os.getuid():
        raise Failed(f"{folder} belongs to another user: set WEIR_PYTHON_CACHE to a folder for Python environments")
    return folder


def folder_of(requirements: str) -> Path:
    key = hashlib.sha256(f"{os.path.realpath(sys.executable)}\n{sys.version}\n{requirements}".encode()).hexdigest()[:24]
    return cache() / key


def existing(requirements: str) -> list[str]:
    """Returns the command of the environment with these requirements, or else of a Python without any packages."""
    python = folder_of(requirements) / "bin" / "python"
    return [str(python)] if python.exists() else [sys.executable, "-S"]


def interpreter(requirements: str, bare: str = "") -> str:
    """Returns the interpreter of the environment with these requirements, which it builds if there is none.

    bare is one more package, which is installed without its own requirements.
    """
    try:
        folder = folder_of(requirements + bare)
        if not folder.exists():
            with open(folder.with_suffix(".lock"), "w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                if not folder.exists():
                    build(folder, requirements, bare)
    except OSError as error:
        raise Failed(
            f"the Python environment cannot be built: {error}; WEIR_PYTHON_CACHE names another folder"
        ) from None
    return str(folder / "bin" / "python")


def build(folder: Path, requirements: str, bare: str) -> None:
    print(f"building the Python environment {folder}")
    if sys.version_info >= (3, 15):
        # pandas 2 has no build for this Python, and pyspark.testing fails with 3.1. Jobs store their requirements, so
        # the line is changed only here.
        requirements = requirements.replace("\npandas>=2.2,<3", "\npandas>=3,<3.1")
    draft = folder.with_suffix(".draft")
    shutil.rmtree(draft, ignore_errors=True)  # of a process that was killed
    try:
        run(
            [sys.executable, "-m", "venv", str(draft)],
            "python3 cannot create a virtual environment: install its venv module",
        )
        listed = draft / "requirements.txt"
        listed.write_text(f"{requirements}\npyarrow>=20\n", encoding="utf-8")
        pip = [
            str(draft / "bin" / "python"),
            "-m",
            "pip",
            "install",
            "--quiet",
            "--no-input",
            "--disable-pip-version-check",
        ]
        run([*pip, "--requirement", str(listed)], "pip cannot install the requirements of the Python functions")
        if bare:
            run([*pip, "--no-deps", bare], f"pip cannot install {bare}")
        draft.rename(folder)
    finally:
        shutil.rmtree(draft, ignore_errors=True)


def run(command: list[str], problem: str) -> None:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    if done.returncode != 0:
        raise Failed(f"{problem}: {done.stdout.strip()[-2000:]}")
