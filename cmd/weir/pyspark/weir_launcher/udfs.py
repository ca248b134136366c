"""Pickles each UDF when Spark would, with what it needs of the script. See docs/internals/format/python.md."""

import copy
import dis
import functools
import importlib.machinery
import importlib.util
import io
import json
import os
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark import cloudpickle
from pyspark.sql.connect import expressions, udf

from .context import SparkFiles


def install(portable: bool = False) -> None:
    """A portable pickle is the same in each copy of the working folder, and needs nothing else of this machine."""
    inherited = dict(os.environ)  # the server has these
    to_plan, register = expressions.PythonUDF.to_plan, udf.UDFRegistration.register
    apply = udf.UserDefinedFunction._build_common_inline_user_defined_function

    def pickle(function: Any, client: Any) -> tuple[Any, bytes]:
        script = {"folder": os.getcwd(), "path": sys.path, "modules": local_modules(function._func)}
        changed = dict(os.environ.items() - inherited.items())
        needs = json.dumps({"script": script, "environment": changed}, default=os.fspath)
        if portable:
            needs = json.dumps({"script": script | {"path": []}, "environment": {}}).replace(os.getcwd(), ".")
        return to_plan(function, client), b"\n" + needs.encode()

    def with_script(self: Any, client: Any) -> Any:
        pickled, needs = getattr(self, "_weir_pickle", None) or pickle(self, client)
        plan = copy.copy(pickled)
        if inherited["SPARK_REMOTE"].startswith(f"sc://{client._builder.endpoint}/"):
            plan.command += needs
        return plan

    def apply_pickled(self: Any, *args: Any, **options: Any) -> Any:
        """As in Spark, the first application pickles a function, and so does the first after asNondeterministic."""
        call = apply(self, *args, **options)
        pickles = vars(self).setdefault("_weir_pickles", {})
        if self.deterministic not in pickles:
            pickles[self.deterministic] = pickle(call._function, None)  # apply has parsed the type: no client is needed
        call._function._weir_pickle = pickles[self.deterministic]
        return call

    def register_pickled(self: Any, name: str, f: Any, returnType: Any = None) -> Any:
        """The result keeps the values from now, and a UDF that was passed in keeps its own."""
        registered = register(self, name, f, returnType)
        if registered is f:
            fresh = copy.copy(getattr(f, "_unwrapped", f))
            fresh._weir_pickles = {}
            registered = fresh._wrapped()
        registered()
        return registered

    expressions.PythonUDF.to_plan, udf.UDFRegistration.register = with_script, register_pickled
    udf.UserDefinedFunction._build_common_inline_user_defined_function = apply_pickled
    SparkFiles.__module__ = SparkFiles.get.__module__ = "pyspark"  # a worker has its own


def local_modules(function: Any) -> dict[str, Any]:
    """Returns the modules that a function can import, directly or not, except for installed ones."""
    wanted: set[str] = set()

    def note(pickler: Any, value: Any) -> Any:
        if isinstance(value, types.CodeType):
            wanted.update(imports(value, ""))
        else:
            wanted.add(str(getattr(value, "__name__" if isinstance(value, types.ModuleType) else "__module__", "")))
        return cloudpickle.Pickler.reducer_override(pickler, value)

    type("Noting", (cloudpickle.Pickler,), {"reducer_override": note})(io.BytesIO()).dump(function)
    found = {}
    while wanted:
        name = wanted.pop()
        if name not in found and (module := read(name, tuple(sys.path))):
            found[name], imported = module
            wanted |= imported
    return dict(sorted(found.items()))


@functools.cache
def read(name: str, path: tuple[str, ...]) -> tuple[dict[str, Any], set[str]] | None:
    """Returns a local module and the names that it imports, without running it."""
    parent, _, last = name.rpartition(".")
    if not last or name == "__main__" or name in sys.stdlib_module_names:
        return None
    if parent:
        package = read(parent, path)
        path = package and package[0]["folders"] or ()
    spec: Any = importlib.machinery.PathFinder.find_spec(last, path)
    if not spec or spec.origin and not spec.origin.endswith(".py"):
        return None
    folders = list(spec.submodule_search_locations or ())
    if has_installed_packages(Path(folders[0] if folders else spec.origin).parent):
        return None
    source = spec.loader.get_source(last) if spec.origin else ""
    code = compile(source, spec.origin or name, "exec", dont_inherit=True)
    module = {"file": spec.origin, "folders": folders, "source": source}
    return module, {parent, *imports(code, name if folders else parent)}


@functools.cache
def has_installed_packages(folder: Path) -> bool:
    return folder.name in ("site-packages", "dist-packages") or any(folder.glob("*.dist-info"))


def imports(code: types.CodeType, package: str) -> Iterator[str]:
    """Yields what the import statements of code name. For `from a import b`, that is a and a.b."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    for level, members, step in zip(steps, steps[1:], steps[2:], strict=False):
        if step.opname == "IMPORT_NAME" and level.argval <= package.count(".") + bool(package):
            name = importlib.util.resolve_name("." * level.argval + step.argval, package)
            yield from (name, *(f"{name}.{member}" for member in members.argval or ()))
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from imports(constant, package)
