"""DAGs, their tasks, and the order that >> gives them."""
from __future__ import annotations

import enum
import inspect
import itertools
import logging
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Callable, Optional, Union

from . import _load
from ._load import fault

made: list[DAG] = []  # all DAGs of the file
_inside: list[Union[DAG, TaskGroup]] = []  # the `with` blocks around the line that runs
_UNSET: Any = object()  # an argument that was left out, where None has another meaning


class TriggerRule(str, enum.Enum):
    ALL_SUCCESS = "all_success"
    ALL_FAILED = "all_failed"
    ALL_DONE = "all_done"
    ALL_DONE_MIN_ONE_SUCCESS = "all_done_min_one_success"
    ALL_SKIPPED = "all_skipped"
    ONE_SUCCESS = "one_success"
    ONE_FAILED = "one_failed"
    ONE_DONE = "one_done"
    NONE_FAILED = "none_failed"
    NONE_FAILED_MIN_ONE_SUCCESS = "none_failed_min_one_success"
    NONE_SKIPPED = "none_skipped"
    ALWAYS = "always"


class WeightRule(str, enum.Enum):
    DOWNSTREAM = "downstream"
    UPSTREAM = "upstream"
    ABSOLUTE = "absolute"


class Node:
    """What can stand on either side of >>."""

    def roots(self) -> list[BaseOperator]:
        raise NotImplementedError

    def leaves(self) -> list[BaseOperator]:
        raise NotImplementedError

    def set_downstream(self, other: Any, edge_modifier: Any = None) -> None:
        link(self, other)

    def set_upstream(self, other: Any, edge_modifier: Any = None) -> None:
        link(other, self, forward=False)

    def __rshift__(self, other: Any) -> Any:
        link(self, other)
        return other

    def __lshift__(self, other: Any) -> Any:
        link(other, self, forward=False)
        return other

    def __rrshift__(self, other: Any) -> Any:
        link(other, self, forward=False)
        return self

    def __rlshift__(self, other: Any) -> Any:
        link(self, other)
        return self


class Label(Node):
    """A word on an edge: it joins what is on its two sides."""

    def __init__(self, label: str = "") -> None:
        self.label = label
        self.before: list[Any] = []
        self.after: list[Any] = []


EdgeModifier = Label


def link(before: Any, after: Any, forward: bool = True) -> None:
    """Adds edges. As in Airflow, they pass through an empty group only when they are set from the upstream side."""
    if isinstance(after, Label):
        after.before.append(before)
        for later in after.after:
            link(before, later)
    elif isinstance(before, Label):
        before.after.append(after)
        for earlier in before.before:
            link(earlier, after)
    elif isinstance(before, (list, tuple, set)):
        for node in before:
            link(node, after, forward)
    elif isinstance(after, (list, tuple, set)):
        for node in after:
            link(before, node, forward)
    elif not isinstance(before, Node) or not isinstance(after, Node):
        raise TypeError("%r cannot come before %r: want tasks, task groups or lists of them" % (before, after))
    else:
        leaves = before.last_tasks() if forward and isinstance(before, TaskGroup) else before.leaves()
        if isinstance(after, TaskGroup) and (forward or not isinstance(before, TaskGroup)):
            after.upstream.update({task.task_id: task for task in leaves})
        for task in after.roots():
            for earlier in leaves:
                task.upstream.setdefault(earlier.task_id, earlier)
                earlier.downstream.setdefault(task.task_id, task)


def chain(*nodes: Any) -> None:
    for before, after in zip(nodes, nodes[1:]):
        if isinstance(before, (list, tuple)) and isinstance(after, (list, tuple)):
            if len(before) != len(after):
                raise ValueError("chain: lists side by side need one length, not %d and %d" % (len(before), len(after)))
            for one, other in zip(before, after):
                link(one, other)
        else:
            link(before, after)


def chain_linear(*nodes: Any) -> None:
    for before, after in zip(nodes, nodes[1:]):
        link(before, after)


def cross_downstream(from_tasks: Any, to_tasks: Any) -> None:
    link(from_tasks, to_tasks)


class Param:
    """A parameter with its default; what its schema says is kept for people who read it."""

    def __init__(self, default: Any = None, description: Optional[str] = None, **schema: Any) -> None:
        self.value = default
        self.description = description
        self.schema = schema


ParamsDict = dict


class Asset:
    """Something that tasks make, by which other DAGs begin."""

    def __init__(self, name: str = "", uri: str = "", **others: Any) -> None:
        self.name, self.uri = name or uri, uri or name

    def __repr__(self) -> str:
        return "Asset(%r)" % self.uri

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Asset) and other.uri == self.uri

    def __hash__(self) -> int:
        return hash(self.uri)


class Dataset(Asset):
    """An asset as Airflow 2 writes it."""

    def __init__(self, uri: str, **others: Any) -> None:
        super().__init__(uri=uri)


class Timetable:
    """A rule with its zone; with `intervals` a run is named by the start of what it covers."""

    intervals = False

    def __init__(self, rule: Any, timezone: Any = None, **others: Any) -> None:
        self.rule, self.timezone = rule, timezone
        if others:
            fault("%s has %s, which Weir does not know" % (type(self).__name__, ", ".join(others)))


class CronTriggerTimetable(Timetable):
    pass


class DeltaTriggerTimetable(Timetable):
    pass


class CronDataIntervalTimetable(Timetable):
    intervals = True


class DeltaDataIntervalTimetable(Timetable):
    intervals = True


def refuse(what: str, given: Mapping[str, Any], unknown: Mapping[str, str], notes: str) -> None:
    """Names each argument that Weir cannot keep. What only people read, and what asks for nothing, passes."""
    for name, value in given.items():
        if name in unknown:
            if value:
                fault("%s: Weir does not know %s=%r: %s" % (what, name, value, unknown[name]))
        elif name not in notes.split():
            fault("%s: Weir knows no argument %s" % (what, name))


class DAG:
    notes = """doc_md owner_links access_control dag_display_name default_view orientation max_consecutive_failed_dag_runs
        is_paused_upon_creation full_filepath"""
    unknown = {
        "dagrun_timeout": "give its tasks execution_timeout",
        "on_failure_callback": "tags=['alert:ops'] tells the channel ops, and default_args can give it to the tasks",
        "on_success_callback": "add a last task that does this",
        "sla_miss_callback": "alerts for what is late need a DAG in YAML",
        "deadline": "alerts for what is late need a DAG in YAML",
        "max_active_tasks": "give its tasks a pool",
        "concurrency": "give its tasks a pool",
        "fail_fast": "tasks beside the one that failed run to their end",
        "fail_stop": "tasks beside the one that failed run to their end",
        "is_paused_upon_creation": "submit it, then weir dag pause",
    }

    def __init__(
        self, dag_id: str, description: Optional[str] = None, schedule: Any = _UNSET, start_date: Optional[datetime] = None,
        end_date: Optional[datetime] = None, *, schedule_interval: Any = _UNSET, timetable: Any = None, catchup: Optional[bool] = None,
        default_args: Optional[dict[str, Any]] = None, params: Optional[Mapping[str, Any]] = None, max_active_runs: int = 16,
        template_searchpath: Union[str, Sequence[str], None] = None, user_defined_macros: Optional[dict[str, Any]] = None,
        user_defined_filters: Optional[dict[str, Any]] = None, render_template_as_native_obj: bool = False,
        jinja_environment_kwargs: Optional[dict[str, Any]] = None, tags: Iterable[str] = (), **others: Any,
    ) -> None:
        refuse("DAG " + dag_id, others, self.unknown, self.notes)
        self.max_failed_runs: int = others.get("max_consecutive_failed_dag_runs", 0)
        self.dag_id, self.description = dag_id, description
        self.schedule = next((s for s in (schedule, schedule_interval, timetable) if s is not None and s is not _UNSET), None)
        self.schedule_interval = self.schedule
        self.default_args = dict(default_args or {})
        self.start_date = start_date or self.default_args.get("start_date")
        self.end_date = end_date or self.default_args.get("end_date")
        if _load.older and self.start_date and schedule is _UNSET and schedule_interval is _UNSET and timetable is None:
            fault("DAG %s has no schedule, and the stand-in lacks Airflow 2's default, which is daily: "
                  "set schedule=timedelta(days=1) or schedule=None" % dag_id)
        self.catchup = _load.older if catchup is None else catchup
        self.params = dict(params or {})
        self.max_active_runs = max_active_runs
        self.searchpath = [template_searchpath] if isinstance(template_searchpath, str) else list(template_searchpath or [])
        self.macros, self.filters = user_defined_macros or {}, user_defined_filters or {}
        self.native, self.jinja = render_template_as_native_obj, jinja_environment_kwargs or {}
        self.tags = list(tags or ())
        self.tasks: dict[str, BaseOperator] = {}
        self.groups: dict[str, TaskGroup] = {}
        made.append(self)

    @property
    def folder(self) -> str:
        return _load.folder

    @property
    def has_intervals(self) -> bool:
        """Whether the logical date of a run is the start of its data interval, and not the time at which it is due."""
        return self.schedule.intervals if isinstance(self.schedule, Timetable) else _load.older

    @property
    def task_dict(self) -> dict[str, BaseOperator]:
        return self.tasks

    @property
    def task_ids(self) -> list[str]:
        return list(self.tasks)

    def get_task(self, task_id: str) -> BaseOperator:
        return self.tasks[task_id]

    def __enter__(self) -> DAG:
        _inside.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        _inside.pop()


def current_dag() -> Optional[DAG]:
    return next((x if isinstance(x, DAG) else x.dag for x in reversed(_inside)), None)


def current_group() -> Optional[TaskGroup]:
    return _inside[-1] if _inside and isinstance(_inside[-1], TaskGroup) else None


class TaskGroup(Node):
    def __init__(
        self, group_id: str, prefix_group_id: bool = True, parent_group: Optional[TaskGroup] = None, dag: Optional[DAG] = None,
        default_args: Optional[dict[str, Any]] = None, **others: Any,
    ) -> None:
        refuse("TaskGroup " + group_id, others, {}, "tooltip ui_color ui_fgcolor add_suffix_on_collision group_display_name")
        self.parent = parent_group or current_group()
        self.dag: Optional[DAG] = dag or (self.parent.dag if self.parent else current_dag())
        self.group_id = self.parent.child(group_id) if self.parent else group_id
        self.prefix = prefix_group_id
        self.default_args = dict(default_args or {})
        self.tasks: list[BaseOperator] = []
        self.upstream: dict[str, BaseOperator] = {}
        if self.dag:
            self.dag.groups[self.group_id] = self

    def child(self, name: str) -> str:
        return self.group_id + "." + name if self.prefix else name

    def around(self) -> Iterator[TaskGroup]:
        group: Optional[TaskGroup] = self
        while group:
            yield group
            group = group.parent

    def roots(self) -> list[BaseOperator]:
        return [t for t in self.tasks if not any(u in self.tasks for u in t.upstream.values())]

    def leaves(self) -> list[BaseOperator]:
        return [t for t in self.tasks if not any(d in self.tasks for d in t.downstream.values())]

    def last_tasks(self) -> list[BaseOperator]:
        """The group's leaves. An empty group stands for the tasks before it, or else for its parent."""
        return self.leaves() or list(self.upstream.values()) or (self.parent.last_tasks() if self.parent else [])

    def __enter__(self) -> TaskGroup:
        _inside.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        _inside.pop()


def argument_names(operator: type) -> set[str]:
    named = {name for c in operator.__mro__ if "__init__" in vars(c) for name in inspect.signature(vars(c)["__init__"]).parameters}
    return {*named, *BaseOperator.unknown, *BaseOperator.notes.split()}


class _Operators(type):
    """Gives each operator the default_args that its __init__ takes, and finds whose results it reads."""

    def __call__(cls, *args: Any, **kwargs: Any) -> Any:
        if args:
            raise TypeError("%s: arguments need their names, as in task_id=..." % cls.__name__)
        group = kwargs.get("task_group") or current_group()
        dag = kwargs.get("dag") or (group.dag if group else current_dag())
        defaults: dict[str, Any] = dict(dag.default_args) if dag else {}
        for outer in reversed(list(group.around()) if group else []):
            defaults.update(outer.default_args)
        defaults.update(kwargs.pop("default_args", None) or {})
        taken = argument_names(cls)
        kwargs = {**{k: v for k, v in defaults.items() if k in taken}, **kwargs, "dag": dag, "task_group": group}
        task = super().__call__(**kwargs)
        task.given = {**task.given, **kwargs}
        for field in task.template_fields:
            for ref in references(getattr(task, field, None)):
                link(ref, task)
        return task


class BaseOperator(Node, metaclass=_Operators):
    """A task. Those of users have an execute of their own."""

    template_fields: Sequence[str] = ()
    template_ext: Sequence[str] = ()
    given: dict[str, Any] = {}
    notes = """owner email doc doc_md doc_json doc_yaml doc_rst task_display_name logger_name map_index_template start_date end_date
        ignore_first_depends_on_past email_on_failure email_on_retry ui_color"""
    unknown = {
        "wait_for_downstream": "max_active_runs=1 keeps runs from overlapping",
        "inlets": "it keeps no events of assets",
        "sla": "alerts for what is late need a DAG in YAML",
        "queue": "tasks run on any task manager",
        "run_as_user": "a task has the rights of its task manager",
        "executor": "tasks run on task managers",
        "executor_config": "tasks run on task managers",
        "resources": "tasks run on task managers",
        "retry_policy": "retries and retry_delay are what it has",
        "max_active_tis_per_dag": "give the task a pool",
        "max_active_tis_per_dagrun": "give the task a pool",
        "task_concurrency": "give the task a pool",
    }

    def __init__(
        self, *, task_id: str, dag: Optional[DAG] = None, task_group: Optional[TaskGroup] = None, retries: Optional[int] = 0,
        retry_delay: Union[timedelta, float] = 300, retry_exponential_backoff: float = 0, max_retry_delay: Union[timedelta, float, None] = None,
        execution_timeout: Optional[timedelta] = None, pool: Optional[str] = None, pool_slots: int = 1, priority_weight: int = 1,
        weight_rule: str = "downstream", trigger_rule: str = "all_success", depends_on_past: bool = False, params: Optional[Mapping[str, Any]] = None, do_xcom_push: bool = True,
        multiple_outputs: bool = False, outlets: Any = None, on_execute_callback: Any = None, on_failure_callback: Any = None,
        on_success_callback: Any = None, on_retry_callback: Any = None, on_skipped_callback: Any = None,
        pre_execute: Optional[Callable[[Any], None]] = None, post_execute: Optional[Callable[[Any, Any], None]] = None, **others: Any,
    ) -> None:
        self.task_id = task_group.child(task_id) if task_group else task_id
        refuse("%s %s" % (type(self).__name__, self.task_id), others, self.unknown, self.notes)
        for when in ("email_on_failure", "email_on_retry"):
            if others.get("email") and others.get(when, True):
                fault("%s: Weir sends no mail to email=%r: set %s=False; tags=['alert:ops'] of the DAG tells the channel ops" % (self.task_id, others["email"], when))
        if pool_slots != 1:
            fault("%s: a task takes one place of its pool, not pool_slots=%r" % (self.task_id, pool_slots))
        if weight_rule not in list(WeightRule):
            fault("%s: Weir does not know weight_rule=%r: it has downstream, upstream and absolute" % (self.task_id, weight_rule))
        self.start_date: Optional[datetime] = others.get("start_date")
        self.end_date: Optional[datetime] = others.get("end_date")
        self.retries = retries or 0
        self.retry_delay, self.max_retry_delay, self.backoff = seconds(retry_delay), seconds(max_retry_delay or 0), retry_exponential_backoff
        self.execution_timeout, self.depends_on_past = execution_timeout, depends_on_past
        self.pool, self.priority_weight, self.weight_rule = pool, priority_weight, weight_rule
        old = {"dummy": "always", "none_failed_or_skipped": "none_failed_min_one_success"}
        try:
            self.trigger_rule = TriggerRule(old.get(trigger_rule, trigger_rule))
        except ValueError:
            fault("%s: Weir does not know trigger_rule=%r" % (self.task_id, trigger_rule))
        self.params = dict(params or {})
        self.do_xcom_push, self.multiple_outputs = do_xcom_push, multiple_outputs
        self.outlets = outlets if isinstance(outlets, (list, tuple)) else [outlets] if outlets else []
        self.callbacks = {"execute": on_execute_callback, "failure": on_failure_callback, "success": on_success_callback,
                          "retry": on_retry_callback, "skipped": on_skipped_callback}
        self.before, self.behind = pre_execute, post_execute
        self.upstream: dict[str, BaseOperator] = {}
        self.downstream: dict[str, BaseOperator] = {}
        self.dag = dag
        self.log = logging.getLogger("airflow.task")
        self.add(task_group)

    def add(self, group: Optional[TaskGroup]) -> None:
        if self.dag is None:
            fault("task %s is in no DAG: make it inside `with DAG(...)`, or give it dag=" % self.task_id)
            return
        if not re.fullmatch(r"[\w.-]+", self.task_id):
            fault("task %r: want letters, digits, _, - and dots in a name" % self.task_id)
        if self.task_id in self.dag.tasks:
            fault("DAG %s has two tasks %s" % (self.dag.dag_id, self.task_id))
        self.dag.tasks[self.task_id] = self
        for outer in group.around() if group else ():
            outer.tasks.append(self)

    @property
    def dag_id(self) -> str:
        return self.dag.dag_id if self.dag else ""

    @property
    def output(self) -> XComArg:
        return XComArg(self)

    @property
    def upstream_task_ids(self) -> set[str]:
        return set(self.upstream)

    @property
    def downstream_task_ids(self) -> set[str]:
        return set(self.downstream)

    def roots(self) -> list[BaseOperator]:
        return [self]

    leaves = roots

    def behind_it(self) -> dict[str, BaseOperator]:
        """All tasks that wait for this one, over others too."""
        found: dict[str, BaseOperator] = {}
        todo = list(self.downstream.values())
        while todo:
            task = todo.pop()
            if task.task_id not in found:
                found[task.task_id] = task
                todo += task.downstream.values()
        return found

    def execute(self, context: Any) -> Any:
        raise NotImplementedError("%s has no execute" % type(self).__name__)

    def pre_execute(self, context: Any) -> None:
        """Called before execute."""

    def post_execute(self, context: Any, result: Any = None) -> None:
        """Called after execute has succeeded."""

    def on_kill(self) -> None:
        """Called when the task exceeds its execution_timeout."""

    @staticmethod
    def xcom_push(context: Any, key: str, value: Any) -> None:
        context["ti"].xcom_push(key, value)

    @staticmethod
    def xcom_pull(context: Any, *args: Any, **options: Any) -> Any:
        return context["ti"].xcom_pull(*args, **options)

    def render_template(self, content: Any, context: Any, jinja_env: Any = None, seen_oids: Any = None) -> Any:
        """Fills in a template, for tasks that do so themselves."""
        from ._templates import rendered
        return rendered(content, self, context)

    def connections(self) -> list[str]:
        """The connections that the task needs."""
        return [v for k, v in self.given.items() if k.endswith("conn_id") and isinstance(v, str)]

    @classmethod
    def partial(cls, **kwargs: Any) -> Partial:
        return Partial(cls, lambda values: cls(**{**kwargs, **values}), kwargs)


def seconds(value: Union[timedelta, float]) -> float:
    return value.total_seconds() if isinstance(value, timedelta) else float(value)


class XComArg(Node):
    """What a task will have returned."""

    def __init__(self, operator: BaseOperator, key: str = "return_value") -> None:
        self.operator, self.key = operator, key

    def __getitem__(self, key: str) -> XComArg:
        if not isinstance(key, str):
            raise TypeError("the result of %s has no part %r yet: take it inside a task" % (self.operator.task_id, key))
        return XComArg(self.operator, key)

    def __str__(self) -> str:
        """A template that pulls the result. As in Airflow, it adds no dependency."""
        return "{{ task_instance.xcom_pull(task_ids=%r, dag_id=%r, key=%r) }}" % (self.operator.task_id, self.operator.dag_id, self.key)

    def __iter__(self) -> Iterator[Any]:
        raise TypeError("the result of %s is not there yet: expand() runs a task for each of its elements" % self.operator.task_id)

    def roots(self) -> list[BaseOperator]:
        return [self.operator]

    leaves = roots


class DagParam:
    """A parameter of the DAG that a function with @dag has as an argument."""

    def __init__(self, name: str) -> None:
        self.name = name


def references(value: Any) -> Iterator[XComArg]:
    """The results that a value is made of."""
    if isinstance(value, XComArg):
        yield value
    elif isinstance(value, Mapping):
        for inner in value.values():
            yield from references(inner)
    elif isinstance(value, (list, tuple, set)):
        for inner in value:
            yield from references(inner)


class Partial:
    """An operator that lacks what expand gives each of its runs."""

    def __init__(self, operator: type, make: Callable[[dict[str, Any]], Any], kwargs: dict[str, Any]) -> None:
        self.operator, self.make, self.kwargs = operator, make, kwargs

    def expand(self, **values: Any) -> Any:
        if len(values) == 1 and isinstance(next(iter(values.values())), XComArg):
            name, value = next(iter(values.items()))
            return self.mapped(value, lambda item: {name: item})
        if any(True for _ in references(values)):
            fault("%s: Weir maps over lists that are written down, or over one result alone" % self.kwargs.get("task_id"))
            return self.mapped([], dict)
        lists = [list(v.items() if isinstance(v, Mapping) else v) for v in values.values()]
        return self.mapped([dict(zip(values, row)) for row in itertools.product(*lists)], dict)

    def expand_kwargs(self, values: Any) -> Any:
        return self.mapped(values, dict)

    def mapped(self, items: Any, name: Callable[[Any], dict[str, Any]]) -> Any:
        task = Mapped(items=items, make=lambda item: self.make(name(item)), kwargs=self.kwargs, **{
            k: v for k, v in self.kwargs.items() if k in inspect.signature(BaseOperator.__init__).parameters and k != "self"})
        for argument, cure in self.ignored(task):
            fault("mapped task %s: the stand-in cannot apply %s: %s" % (task.task_id, argument, cure))
        return task

    def ignored(self, task: Mapped) -> Iterator[tuple[str, str]]:
        """The arguments without effect, each with its cure."""
        defaults = self.kwargs.get("default_args") or {}
        given = {**defaults, **self.kwargs}
        for name, cure in BaseOperator.unknown.items():
            if given.get(name):
                yield name, cure
        for name in ("start_date", "end_date"):
            if given.get(name) and given[name] != (getattr(task, name) or getattr(task.dag, name, None)):
                yield name, "put it in the default_args of a TaskGroup around the task"
        mail = {**task.given, **given}
        if mail.get("email") and (mail.get("email_on_failure", True) or mail.get("email_on_retry", True)):
            yield "email", "tags=['alert:ops'] of the DAG tells the channel ops"
        if self.operator.__module__.startswith("airflow."):  # a user's class may take any name from **kwargs
            for name in sorted(set(self.kwargs) - argument_names(self.operator) - {"default_args"}):
                yield name, "it knows no such argument of " + self.operator.__name__


class Mapped(BaseOperator):
    """A task that runs once for each item."""

    template_fields = ("items", "kwargs")

    def __init__(self, items: Any, make: Callable[[Any], Any], kwargs: dict[str, Any], **base: Any) -> None:
        super().__init__(**base)
        self.items, self.make, self.kwargs = items, make, kwargs
        self.given = kwargs
        if isinstance(items, XComArg) and items.key != "return_value":
            fault("%s: Weir maps over all that a task returns, not over its %r" % (self.task_id, items.key))

    def unmap(self, item: Any) -> BaseOperator:
        """The task for one item, which is in no list of tasks."""
        with DAG(self.dag_id, default_args=self.dag.default_args if self.dag else None):
            made.pop()
            task = self.make(item)
        task = task.operator if isinstance(task, XComArg) else task
        assert isinstance(task, BaseOperator)
        task.task_id, task.dag = self.task_id, self.dag
        task.upstream, task.downstream = self.upstream, self.downstream
        return task
