"""Makes the old import paths work. A name that the installed Airflow still has is never replaced."""

from __future__ import annotations

import functools
import importlib
import sys
from collections.abc import Sequence
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from .. import imports
from . import usage
from .paths import MOVED, REMOVED, RENAMED

PREFIX = "airflow."
OLD = {PREFIX + name for name in (*MOVED, *RENAMED)}
PACKAGES = {name[:i] for name in OLD for i, character in enumerate(name) if character == "."}


def install() -> None:
    sys.meta_path.append(_Finder())
    for name in OLD:
        imports.after(name, _extend)
        imports.after(name.rpartition(".")[0], functools.partial(_extend_generated, name))
    imports.after("airflow.utils", _import_on_access)


class _Finder(Loader):
    """Creates the old modules that no other finder has found."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if not name.startswith(PREFIX):
            return None
        if cure := REMOVED.get(name.removeprefix(PREFIX)):
            raise ModuleNotFoundError(cure, name=name)
        # A provider that is not installed must stay missing, but one that is may have lost its operators.
        provider = name.startswith("airflow.providers") and not name.endswith(".operators")
        if name in OLD or name in PACKAGES and not provider:
            return ModuleSpec(name, self, is_package=name in PACKAGES)
        return None

    def exec_module(self, module: ModuleType) -> None:
        _extend(module)


def _extend_generated(name: str, parent: ModuleType) -> None:
    """Airflow's packages put some deprecated modules directly into sys.modules, so no finder sees them."""
    if name in sys.modules and sys.modules[name].__spec__ is None:
        _extend(sys.modules[name])


def _extend(module: ModuleType) -> None:
    path = module.__name__.removeprefix(PREFIX)
    own = vars(module).get("__getattr__")

    def find(name: str) -> Any:
        target = RENAMED.get(path, {}).get(name)
        if not target and path in MOVED and not name.startswith("__"):
            target = f"{MOVED[path]}.{name}"
        try:
            if own:
                return own(name)
        except (AttributeError, ImportError):
            if not target:
                raise
        if not target:
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
        home, _, attribute = target.rpartition(".")
        value = getattr(importlib.import_module(home if home[0] == "." else PREFIX + home, __package__), attribute)
        if not sys._getframe(1).f_globals.get("__name__", "").startswith((PREFIX, __name__)):
            usage.names.add(f"{module.__name__}.{name}")
        return value

    vars(module)["__getattr__"] = find


def _import_on_access(utils: ModuleType) -> None:
    """Old files write airflow.utils.dates.days_ago(1) after a mere `import airflow`."""
    own = vars(utils).get("__getattr__")

    def find(name: str) -> Any:
        if name in ("dates", "timezone", "trigger_rule"):
            return importlib.import_module(f"{utils.__name__}.{name}")
        if own:
            return own(name)
        raise AttributeError(f"module {utils.__name__!r} has no attribute {name!r}")

    vars(utils)["__getattr__"] = find
