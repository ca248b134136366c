"""Adapts modules when they are imported, so that a module that nobody uses costs nothing."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

_hooks: dict[str, list[Callable[[Any], None]]] = {}


def after(name: str, hook: Callable[[Any], None]) -> None:
    """Calls hook with a module as soon as that has been executed."""
    if name in sys.modules:
        hook(sys.modules[name])
        return
    if not _hooks:
        sys.meta_path.insert(0, _Finder())
    _hooks.setdefault(name, []).append(hook)


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target) if name in _hooks else None
        if spec is None or spec.loader is None:
            return None
        loader: Any = spec.loader
        execute = loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            for hook in _hooks[name]:
                hook(module)

        loader.exec_module = exec_module
        return spec
