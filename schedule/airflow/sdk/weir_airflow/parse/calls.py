"""Finds what a DAG's functions and templates use of Airflow's task API and will not get at run time.

It follows names through the syntax tree, and looks each attribute up on an object like the one that the task gets:

    run = context["ti"].get_dagrun()    # context -> ti -> dag_run
    run.set_state("failed")             # a warning, because a dag_run has no set_state

The stand-in uses this module too, so it imports nothing of Airflow by itself.
"""

from __future__ import annotations

import ast
import contextlib
import importlib
import inspect
import os
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

# The names in Airflow 2's context that some runtime lacks.
CONTEXT = """conf execution_date expanded_ti_count inlet_events inlets map_index_template next_ds next_ds_nodash
    next_execution_date outlet_events prev_data_interval_end_success prev_data_interval_start_success prev_ds
    prev_ds_nodash prev_end_date_success prev_execution_date prev_execution_date_success prev_start_date_success
    test_mode tomorrow_ds tomorrow_ds_nodash triggering_dataset_events yesterday_ds yesterday_ds_nodash""".split()
# The kinds of the objects in a context.
KINDS = {"ti": "ti", "task_instance": "ti", "dag_run": "dag_run", "dag": "dag", "task": "task", "macros": "macros"}
# The kinds that attributes and functions of Airflow give. A trailing [] marks a list.
RESULTS = {
    name: kind
    for kind, names in {
        "context": "get_current_context get_template_context",
        "ti": "get_task_instance get_previous_ti previous_ti previous_ti_success",
        "ti[]": "get_task_instances task_instances",
        "dag_run": "dag_run get_dagrun get_previous_dagrun get_last_dagrun",
        "dag_run[]": "find",
        "dag": "DAG dag",
        "task": "task get_task",
        "connection": "get_connection get_connection_from_secrets",
    }.items()
    for name in names.split()
}
DATABASE = "Weir has no Airflow database, so use the methods of ti and dag_run, or Weir's REST API"
NEEDS_DATABASE = {"Session", "create_session", "provide_session", "TaskInstance", "DagRun", "DagModel"}
CURES = {
    name: cure
    for cure, names in {
        "raise AirflowSkipException or AirflowFailException, or use weir dag mark":
            "set_state error handle_failure update_state set_task_instance_state set_task_group_state",
        "use weir dag clear, which also deletes the XComs": "clear clear_task_instances clear_xcom_data",
        "use TriggerDagRunOperator": "create_dagrun trigger_dag",
        "use ti.xcom_pull": "get_many get_one",
        "use dag_run.get_task_instance with --airflow 2": "TaskInstance refresh_from_db",
        "use a ShortCircuitOperator, or skip(ti, tasks)": "skip",
        "use run_id": "id job_id",
    }.items()
    for name in names.split()
}
OTHERWISE = "Airflow 3 lacks it, so remove it, or read the value from Weir's REST API"
TEMPLATE = re.compile(r"\{\{-?(.*?)-?\}\}|\{%-?\s*(?:if|elif|set \w+\s*=|for [\w, ]+ in)(.*?)-?%\}", re.DOTALL)
GUARD = re.compile("hasattr|TYPE_CHECKING|AIRFLOW_V|__version__|__main__|AttributeError|ImportError|ModuleNotFound")
MISSING = object()


class Runtime(NamedTuple):
    """What the tasks of a file will get."""

    dags: list[Any]
    objects: dict[str, Any]  # an example of each kind, except for dag and task
    context: set[str]
    cure: Callable[[str, str], str]  # for a kind and the name that it lacks; "" for the usual advice
    limits: dict[str, str]  # what is wrong with some members that exist, and with some of their arguments


class Value(NamedTuple):
    """What is known about an expression."""

    kind: str = ""  # one of RESULTS, "self" in an operator, "hook", "absent" for what a hook lacks, or ""
    target: Any = None  # a module, class or function of Airflow; the members of a hook; the user's keys in a context
    name: str = ""  # for messages


def check(folder: str, path: str, runtime: Runtime) -> list[str]:
    """Returns warnings for a DAG file that has been loaded, and for the modules and templates that it uses."""
    checker = Checker(Path(folder), runtime)
    try:
        checker.check_file(Path(path))
    except Exception as error:  # the file runs without this check
        checker.found.add((Path(path), 1, f"not all calls could be checked: {error!r}"))
    return [f"{os.path.relpath(file, folder)}:{line}: {text}" for file, line, text in sorted(checker.found)]


class Checker:
    """Has what all the files of one check share."""

    def __init__(self, folder: Path, runtime: Runtime) -> None:
        self.runtime = runtime
        self.found: set[tuple[Path, int, str]] = set()
        self.tasks = [task for dag in runtime.dags for task in dag.task_dict.values()]
        self.given: dict[str, set[str]] = {}  # by the name of a task's function, the arguments that the DAG passes
        self._folder = folder
        self._seen: set[Path] = set()
        for task in self.tasks:
            function, kwargs = getattr(task, "python_callable", None), getattr(task, "op_kwargs", None)
            if inspect.isfunction(function) and isinstance(kwargs, dict):
                count = len(task.op_args) if isinstance(getattr(task, "op_args", None), (list, tuple)) else None
                positional = list(inspect.signature(function).parameters)[:count]
                self.given.setdefault(function.__name__, set()).update(kwargs, positional)

    def examples(self, kind: str) -> list[Any]:
        if kind in ("task", "self"):
            return self.tasks
        if kind == "dag":
            return self.runtime.dags
        return [self.runtime.objects[kind]] if kind in self.runtime.objects else []

    def check_file(self, path: Path) -> None:
        """Checks a module or a template once, if it exists and is the user's."""
        path = Path(os.path.abspath(path))
        is_own = self._folder in path.parents and "site-packages" not in path.parts
        if path in self._seen or not is_own or not os.path.isfile(path):
            return
        self._seen.add(path)
        if path.suffix != ".py":
            Walker(self, path).check_template(path.read_text(encoding="utf-8", errors="replace"), 1, sys.maxsize)
            return
        with contextlib.suppress(SyntaxError):  # only the task that imports it fails, and says why
            Walker(self, path).visit(ast.parse(path.read_bytes()))


def member(owner: Any, name: str) -> Any:
    """Returns an attribute or MISSING. It runs no property, and imports no provider: the result is then None."""
    if inspect.ismodule(owner):
        path = f"{owner.__name__}.{name}"
        with contextlib.suppress(AttributeError, ImportError):
            return getattr(owner, name)
        with contextlib.suppress(ImportError):
            return sys.modules.get(path) if path.startswith("airflow.providers") else importlib.import_module(path)
        return MISSING
    static = inspect.getattr_static(owner, name, MISSING)
    if static is MISSING or inspect.isfunction(static) or isinstance(static, (classmethod, staticmethod)):
        with contextlib.suppress(ImportError):
            return getattr(owner, name, MISSING)
    return None


def needs_database(function: Any) -> bool:
    """Recognises the wrapper that Airflow's provide_session makes, and functions that require a session."""
    if not (inspect.isfunction(function) or inspect.ismethod(function)):
        return False
    session = inspect.signature(function).parameters.get("session")
    wrapped = function.__code__.co_filename.endswith("airflow/utils/session.py")
    return wrapped or session is not None and session.default is session.empty


class Walker(ast.NodeVisitor):
    """Checks one file. Visiting an expression returns its Value, or None."""

    def __init__(self, checker: Checker, path: Path) -> None:
        self._checker, self._runtime, self._path = checker, checker.runtime, path
        self._scope: dict[str, Value] = {}
        self._assigned: set[str] = set()  # attributes and keys that the file sets itself
        self._deferred = False  # the code runs later than the top level, which has run without an error
        self._guards = 0  # the enclosing statements that match GUARD
        self._template_line = 0

    def warn(self, node: Any, text: str) -> None:
        if self._deferred and not self._guards:
            self._checker.found.add((self._path, self._template_line or node.lineno, text))

    def fail(self, node: Any, what: str, cure: str) -> Value:
        self.warn(node, f"{what} will fail when the task runs: {cure}")
        return Value()

    def cure(self, kind: str, name: str, otherwise: str = OTHERWISE) -> str:
        return CURES.get(name) or self._runtime.cure(kind, name) or otherwise

    def value(self, node: ast.AST) -> Value:
        return self.visit(node) or Value()

    @contextlib.contextmanager
    def inside(self, scope: dict[str, Value], deferred: bool = True) -> Iterator[None]:
        outer = self._scope, self._deferred
        self._scope, self._deferred = scope, deferred
        yield
        self._scope, self._deferred = outer

    def visit_Module(self, node: ast.Module) -> None:
        for child in ast.walk(node):
            if isinstance(child, ast.Attribute) and isinstance(child.ctx, ast.Store):
                self._assigned.add(child.attr)
            elif isinstance(child, ast.Subscript) and isinstance(child.ctx, ast.Store):
                self._assigned.add(str(getattr(child.slice, "value", "")))
        # Functions see the global names that are assigned below them.
        for statement in sorted(node.body, key=lambda s: isinstance(s, (ast.FunctionDef, ast.ClassDef))):
            self.visit(statement)

    def visit_Import(self, node: ast.Import) -> None:
        for alias in node.names:
            value, top = self.imported(node, alias.name), alias.name.partition(".")[0]
            self._scope[alias.asname or top] = value if alias.asname else self.imported(node, top)

    def visit_ImportFrom(self, node: ast.ImportFrom) -> None:
        for alias in node.names:
            path = ".".join(name for name in (node.module, alias.name) if name and name != "*")
            self._scope[alias.asname or alias.name] = self.imported(node, path, node.level)

    def imported(self, node: ast.AST, path: str, level: int = 0) -> Value:
        """Looks up a name of Airflow, or checks the user's modules that an import loads."""
        names = path.split(".")
        if names[0] == "airflow" and not level:
            target: Any = sys.modules["airflow"]
            for count, name in enumerate(names[1:], 2):
                loaded = sys.modules.get(".".join(names[:count])) if count < len(names) else None
                target = loaded or member(target, name)
                if target is MISSING:
                    return self.fail(node, f"the import of {path}", self.cure("", names[-1]))
                if target is None:
                    break
            return Value(target=target, name=names[-1])
        for root in [str(self._path.parents[level - 1])] if level else sys.path:
            for count in range(len(names)):
                self._checker.check_file(Path(root, *names[:count], names[count] + ".py"))
                self._checker.check_file(Path(root, *names[: count + 1], "__init__.py"))
        return Value()

    def visit_FunctionDef(self, node: Any) -> None:
        name = getattr(node, "name", "<lambda>")
        is_task, given = name in self._checker.given, self._checker.given.get(name, set())
        self._scope.pop(name, None)
        with self.inside(dict(self._scope)):
            for decorator in getattr(node, "decorator_list", ()):
                if self.value(decorator).name in NEEDS_DATABASE:
                    self.fail(decorator, "@provide_session", DATABASE)
            parameters = [child for child in ast.iter_child_nodes(node.args) if isinstance(child, ast.arg)]
            for parameter in parameters:
                key = parameter.arg
                if key in given:
                    value = Value()
                elif key == "context" or is_task and parameter is node.args.kwarg:
                    value = Value("context", given)
                elif key == "self" and name in ("execute", "poke", "pre_execute", "post_execute"):
                    value = Value("self")
                else:  # outside a task's function, a parameter named task may be anything
                    value = Value(KINDS.get(key, "") if is_task or key != "task" else "")
                self._scope[key] = value
            for parameter in node.args.args[: len(node.args.args) - len(node.args.defaults)] if is_task else ():
                if parameter.arg not in given:
                    self.check_key(parameter, parameter.arg)
            for statement in node.body if isinstance(node.body, list) else [node.body]:
                self.visit(statement)

    visit_AsyncFunctionDef = visit_Lambda = visit_FunctionDef

    def visit_If(self, node: Any) -> None:
        """Code that tests for a name, or catches its absence, was written for several versions of Airflow."""
        tests = [handler.type for handler in node.handlers] if isinstance(node, ast.Try) else [node.test]
        guarded = any(test and GUARD.search(ast.dump(test)) for test in tests)
        self._guards += guarded
        self.generic_visit(node)
        self._guards -= guarded

    visit_IfExp = visit_Try = visit_If

    def bind(self, target: ast.AST | None, value: Value) -> None:
        if isinstance(target, ast.Name):
            self._scope[target.id] = value
        elif target:
            self.visit(target)

    def visit_Assign(self, node: Any) -> Value:
        value = self.value(node.value) if node.value else Value()
        for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
            self.bind(target, value)
        return value

    visit_AnnAssign = visit_NamedExpr = visit_Assign

    def visit_withitem(self, node: ast.withitem) -> None:
        self.bind(node.optional_vars, self.value(node.context_expr))

    def visit_For(self, node: Any) -> None:
        kind = self.value(node.iter).kind
        self.bind(node.target, Value(kind[:-2] if kind.endswith("[]") else ""))
        for child in node.ifs if isinstance(node, ast.comprehension) else [*node.body, *node.orelse]:
            self.visit(child)

    visit_comprehension = visit_For

    def visit_ListComp(self, node: Any) -> None:
        with self.inside(dict(self._scope), self._deferred):
            for child in sorted(ast.iter_child_nodes(node), key=lambda child: child not in node.generators):
                self.visit(child)

    visit_SetComp = visit_DictComp = visit_GeneratorExp = visit_ListComp

    def visit_Name(self, node: ast.Name) -> Value | None:
        if isinstance(node.ctx, ast.Store):
            self._scope.pop(node.id, None)
        if self._template_line:
            self.check_key(node, node.id)
        return self._scope.get(node.id)

    def check_key(self, node: ast.AST, key: str) -> None:
        if key in CONTEXT and key not in self._runtime.context | self._assigned:
            self.fail(node, f"reading {key} from the context", self.cure("context", key))

    def visit_Subscript(self, node: ast.Subscript) -> Value:
        owner = self.value(node.value)
        self.visit(node.slice)
        if owner.kind.endswith("[]"):
            return owner if isinstance(node.slice, ast.Slice) else Value(owner.kind[:-2])
        key = str(getattr(node.slice, "value", ""))
        if owner.kind == "context" and key not in (owner.target or ()):
            self.check_key(node, key)
        return self.entry(owner, key)

    def entry(self, owner: Value, key: str) -> Value:
        """A dictionary with one of three keys is taken for a context, wherever it comes from."""
        known = owner.kind == "context" and key not in (owner.target or ()) or key in ("ti", "task_instance", "dag_run")
        return Value(KINDS.get(key, "") if known else "")

    def visit_Attribute(self, node: ast.Attribute) -> Value:
        owner, name = self.value(node.value), node.attr
        if owner.kind == "hook":  # its constructor sets attributes, so only a method can be known to be absent
            return Value() if name in owner.target else Value("absent", name=f"{owner.name}.{name}")
        kind = "task" if owner.kind == "self" else owner.kind
        examples = self._checker.examples(kind)
        if inspect.ismodule(owner.target) or inspect.isclass(owner.target):
            examples = [owner.target]
        is_users = owner.kind == "self" and name not in ("dag", "xcom_pull", "xcom_push", "skip", "get_task_instances")
        if not examples or is_users or name in self._assigned and kind not in ("ti", "dag_run"):
            return Value()
        what = f"{kind or owner.name}.{name}"
        found = [target for target in (member(example, name) for example in examples) if target is not MISSING]
        if not found:
            is_free = name in self._assigned and not hasattr(type(examples[0]), "model_fields")  # unlike in pydantic
            return Value() if is_free else self.fail(node, what, self.cure(kind, name))
        if what in self._runtime.limits:
            self.warn(node, f"{what} {self._runtime.limits[what]}")
        if found[0] is None:
            return Value(RESULTS.get(name, "") if kind else "")
        return Value(target=found[0], name=what)

    def visit_Call(self, node: ast.Call) -> Value:
        function = self.value(node.func)
        for child in (*node.args, *node.keywords):
            self.visit(child)
        if function.kind == "absent":
            return self.fail(node, function.name, self.cure("hook", "", "see the changelog of its provider"))
        if not callable(function.target):
            if isinstance(node.func, ast.Attribute) and node.func.attr == "get" and node.args:
                owner = self._scope.get(getattr(node.func.value, "id", ""), Value())
                return self.entry(owner, str(getattr(node.args[0], "value", "")))
            return Value()
        name = function.name.rpartition(".")[2]
        if name in NEEDS_DATABASE or needs_database(function.target):
            return self.fail(node, function.name + "()", self.cure("dag_run", name, DATABASE))
        if name.endswith("Hook") and not hasattr(function.target, "__getattr__"):
            return Value("hook", {*dir(function.target), *self._assigned}, name)
        self.check_arguments(node, function, name)
        return Value("" if name in ("dag", "task") else RESULTS.get(name, ""))  # those two are decorators here

    def check_arguments(self, node: ast.Call, function: Value, name: str) -> None:
        keywords = {keyword.arg or "**": None for keyword in node.keywords}
        for what in self._runtime.limits.keys() & {f"{function.name}({keyword}=)" for keyword in keywords}:
            self.warn(node, f"{what} {self._runtime.limits[what]}")
        unpacks = "**" in keywords or any(isinstance(argument, ast.Starred) for argument in node.args)
        if unpacks or not (inspect.isfunction(function.target) or inspect.ismethod(function.target)):
            return
        signature = inspect.signature(function.target, follow_wrapped=False)
        try:
            signature.bind(*node.args, **keywords)
        except TypeError as error:
            takes = ", ".join(key for key in signature.parameters if not key.startswith("_")) or "no arguments"
            self.fail(node, function.name + "()", f"{error}; {CURES.get(name) or 'it takes ' + takes}")

    def visit_Expr(self, node: ast.Expr) -> None:
        if not isinstance(node.value, ast.Constant):  # a docstring is no template
            self.visit(node.value)

    def visit_Constant(self, node: ast.Constant) -> None:
        if not isinstance(node.value, str):
            return
        self.check_template(node.value, node.lineno, node.end_lineno or node.lineno)
        if re.fullmatch(r"[\w./-]+\.(sql|hql|sh|bash)", node.value):
            for dag in self._runtime.dags:
                for folder in ("", *(getattr(dag, "template_searchpath", None) or getattr(dag, "searchpath", ()))):
                    self._checker.check_file(Path(dag.folder, folder, node.value))

    def check_template(self, text: str, first_line: int, last_line: int) -> None:
        """Checks the expressions of Jinja that are also valid Python, as nearly all are."""
        self._assigned.update(re.findall(r"\{%-?\s*(?:set|for) (\w+)", text))
        for match in TEMPLATE.finditer(text):
            self._template_line = min(first_line + text.count("\n", 0, match.start()), last_line)
            scope = {name: Value(kind) for name, kind in KINDS.items() if name not in self._assigned}
            with self.inside(scope), contextlib.suppress(SyntaxError):
                self.visit(ast.parse(f"({match[1] or match[2]})", mode="eval"))
            self._template_line = 0
