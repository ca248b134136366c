"""@dag, @task and @task_group."""
from __future__ import annotations

import functools
import inspect
import typing
from collections.abc import Mapping
from typing import Any, Callable, Optional

from . import _dag
from ._dag import DAG, BaseOperator, DagParam, Partial, TaskGroup, XComArg
from ._load import fault
from ._operators import BashOperator, BranchPythonOperator, PythonOperator, ShortCircuitOperator, call, check_names
from ._sensors import PythonSensor
from ._templates import rendered


class DecoratedBash(BashOperator):
    """Runs the command that a function returns."""

    template_fields = ("op_args", "op_kwargs", "env", "cwd")

    def __init__(self, *, python_callable: Callable[..., str], op_args: Any = (), op_kwargs: Any = None, **kwargs: Any) -> None:
        super().__init__(bash_command=None, **kwargs)
        self.python_callable, self.op_args, self.op_kwargs = python_callable, list(op_args), dict(op_kwargs or {})
        check_names(self, python_callable, self.op_args, self.op_kwargs)

    def execute(self, context: Any) -> Any:
        self.bash_command = rendered(call(self.python_callable, self.op_args, self.op_kwargs, context), self, context)
        return super().execute(context)


class Task:
    """A function that makes a task each time it is called in a DAG."""

    def __init__(self, function: Callable[..., Any], operator: type, kwargs: dict[str, Any]) -> None:
        functools.update_wrapper(self, function)
        self.function, self.operator = function, operator
        self.kwargs = {"task_id": function.__name__, "multiple_outputs": returns_mapping(function), **kwargs}

    def __call__(self, *args: Any, **kwargs: Any) -> XComArg:
        inspect.signature(self.function).bind_partial(*args, **kwargs)
        return XComArg(self.make(args, kwargs))

    def make(self, args: Any, kwargs: Mapping[str, Any]) -> BaseOperator:
        task = self.operator(python_callable=self.function, op_args=args, op_kwargs=kwargs, **{**self.kwargs, "task_id": self.free_name()})
        assert isinstance(task, BaseOperator)
        return task

    def free_name(self) -> str:
        """The task's name, with a number if the DAG has it already."""
        name = str(self.kwargs["task_id"])
        group = self.kwargs.get("task_group") or _dag.current_group()
        dag = self.kwargs.get("dag") or _dag.current_dag()
        taken = dag.tasks if dag else {}
        names = [name, *("%s__%d" % (name, i) for i in range(1, len(taken) + 1))]
        return next(n for n in names if (group.child(n) if group else n) not in taken)

    def override(self, **kwargs: Any) -> Task:
        return Task(self.function, self.operator, {**self.kwargs, **kwargs})

    def partial(self, **fixed: Any) -> Partial:
        return PartialTask(self.operator, lambda values: self.make((), {**fixed, **values}), {**self.kwargs, "task_id": self.free_name(), "op_kwargs": fixed})

    def expand(self, **values: Any) -> Any:
        return self.partial().expand(**values)

    def expand_kwargs(self, values: Any) -> Any:
        return self.partial().expand_kwargs(values)


class PartialTask(Partial):
    def mapped(self, items: Any, name: Callable[[Any], dict[str, Any]]) -> Any:
        return XComArg(super().mapped(items, name))


def returns_mapping(function: Callable[..., Any]) -> bool:
    try:
        result = typing.get_type_hints(function).get("return")
    except Exception:  # names that only a type checker knows
        return False
    kind = typing.get_origin(result) or result
    return isinstance(kind, type) and issubclass(kind, Mapping)


class Decorator:
    """@task, @task(...) and their kin."""

    kinds = {"python": PythonOperator, "branch": BranchPythonOperator, "short_circuit": ShortCircuitOperator, "sensor": PythonSensor, "bash": DecoratedBash}

    def __init__(self, operator: type = PythonOperator) -> None:
        self.operator = operator

    def __call__(self, function: Optional[Callable[..., Any]] = None, **kwargs: Any) -> Any:
        if function is None:
            return lambda f: Task(f, self.operator, kwargs)
        return Task(function, self.operator, kwargs)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        if name not in self.kinds:
            fault("Weir does not know @task.%s: it has @task and @task.%s" % (name, ", @task.".join(self.kinds)))
        return Decorator(self.kinds.get(name, PythonOperator))


task = Decorator()


def dag(dag_id: Any = "", **kwargs: Any) -> Any:
    """Makes a DAG of what a function has in it, each time that is called."""

    def decorate(function: Callable[..., Any]) -> Callable[..., DAG]:
        @functools.wraps(function)
        def make(*args: Any, **named: Any) -> DAG:
            given = inspect.signature(function).bind(*args, **named)
            given.apply_defaults()
            params = {**(kwargs.get("params") or {}), **given.arguments}
            with DAG(**{**kwargs, "dag_id": (not callable(dag_id) and dag_id) or function.__name__, "params": params}) as made:
                function(**{name: DagParam(name) for name in given.arguments})
            return made

        return make

    return decorate(dag_id) if callable(dag_id) else decorate


def task_group(group_id: Any = "", **kwargs: Any) -> Any:
    """Makes a group of what a function has in it; what the function returns stands for it."""

    def decorate(function: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(function)
        def make(*args: Any, **named: Any) -> Any:
            with TaskGroup(**{**kwargs, "group_id": free_group((not callable(group_id) and group_id) or function.__name__)}) as group:
                result = function(*args, **named)
            return group if result is None else result

        def expand(**_: Any) -> Any:
            fault("Weir does not map task groups: map each of the tasks of %s" % function.__name__)
            return TaskGroup(function.__name__)

        setattr(make, "expand", expand)
        return make

    return decorate(group_id) if callable(group_id) else decorate


def free_group(name: str) -> str:
    dag, group = _dag.current_dag(), _dag.current_group()
    taken = dag.groups if dag else {}
    names = [name, *("%s__%d" % (name, i) for i in range(1, len(taken) + 1))]
    return next(n for n in names if (group.child(n) if group else n) not in taken)
