"""Runs foreachBatch, foreach, the sink console and listeners in the script's process, so that no pickle is sent.

A thread for each query asks the server for one batch after another. Each request reports the outcome of the batch
before. The messages are wire.NextBatch and batchOffer in the server. For the foreachBatch of a plain client, the
server runs this module in a worker: see run.
"""

import atexit
import collections
import contextlib
import datetime
import json
import threading
import time
import traceback
import weakref
from collections.abc import Callable
from typing import Any

from pyspark.sql.connect import proto
from pyspark.sql.connect.client import ChannelBuilder, DefaultChannelBuilder, SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import SQL, CachedRelation, CachedRemoteRelation, LogicalPlan
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.streaming import query as queries
from pyspark.sql.connect.streaming.readwriter import DataStreamWriter
from pyspark.sql.streaming import listener as events

Function = Callable[[Any, int], object]
_start_on_server = DataStreamWriter._start_internal


class _Batch(CachedRemoteRelation):  # type: ignore[misc, unused-ignore]
    def __del__(self) -> None:
        """The server drops a batch by itself."""


def _encode(*fields: str) -> bytes:
    """Returns a Protobuf message of strings, which are numbered from 1."""
    message = bytearray()
    for number, text in enumerate(fields, 1):
        data = text.encode(errors="replace")
        message.append(number << 3 | 2)
        size = len(data)
        while size > 127:
            message.append(size & 127 | 128)
            size >>= 7
        message += bytes([size]) + data
    return bytes(message)


def _next_batch(query: Any, returned: str = "", failure: str = "") -> Any:
    """Waits for the next batch. It returns None when the query has ended."""
    command = proto.Command()
    command.extension.type_url = "type.googleapis.com/weir.connect.NextBatch"
    command.extension.value = _encode(query.runId, returned, failure)
    _, answer, _ = query._session.client.execute_command(command)
    return json.loads(answer["streaming_query_command_result"].explain.result)


def _deliver(query: Any, function: Function | None) -> None:
    session = query._session
    session._set_default_and_active_session(session)
    # Spark gives each query its own temporary views. Here they are shared, so the functions take turns.
    turn = vars(session).setdefault("_weir_batch_turn", threading.Lock())
    try:
        batch = _next_batch(query)
        while batch:
            if function is None:
                print(batch["text"], flush=True)
            else:
                with turn:
                    if query.isActive:  # Otherwise the return is not recorded either.
                        function(DataFrame(_Batch(batch["relation"], session), session), batch["id"])
            batch = _next_batch(query, returned=batch["relation"])
    except BaseException:
        failure = traceback.format_exc()
        with contextlib.suppress(Exception):  # without a server or a session, the query has ended anyway
            _next_batch(query, failure=failure)


def _foreach_batch(self: Any, func: Function) -> Any:
    if not callable(func):
        raise TypeError("foreachBatch needs a function of a DataFrame and a batch id")
    self._weir_function = func
    self._write_proto.foreach_batch.SetInParent()
    return self


def _foreach(self: Any, f: Any) -> Any:
    """A batch is one partition."""
    process = f if callable(f) else f.process

    def write(batch: Any, number: int) -> None:
        wanted = callable(f) or not hasattr(f, "open") or f.open(0, number)
        failure = None
        try:
            for row in batch.toLocalIterator() if wanted else ():
                process(row)
        except Exception as error:
            failure = error
            raise
        finally:
            if not callable(f) and hasattr(f, "close"):
                f.close(failure)

    return _foreach_batch(self, write)


class _Listeners(queries.StreamingQueryListenerBus):  # type: ignore[misc, unused-ignore]
    """Makes the events of a session by asking its queries, while it has a listener."""

    def __init__(self, manager: Any) -> None:
        super().__init__(manager)
        self._lock: Any = threading.RLock()
        self._followed: dict[str, tuple[Any, set[str]]] = {}  # by run id, with the entries that were posted

    def append(self, listener: Any) -> None:
        with self._lock:
            self._listener_bus.append(listener)
            if len(self._listener_bus) == 1:
                self._followed = {q.runId: (q, {p.json for p in q.recentProgress}) for q in self._sqm.active}
                threading.Thread(target=self._follow, name="stream listeners", daemon=True).start()
                atexit.register(self._poll)

    def remove(self, listener: Any) -> None:
        with self._lock:
            self._poll()
            self._listener_bus: list[Any] = [other for other in self._listener_bus if other is not listener]

    def started(self, query: Any) -> None:
        with self._lock:
            if self._listener_bus:
                self._followed[query.runId] = query, set()
                now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
                self._post(events.QueryStartedEvent, query, name=query.name, timestamp=now)

    def _post(self, kind: Any, query: Any, **fields: Any) -> None:
        self.post_to_all(kind.fromJson({"id": query.id, "runId": query.runId} | fields))

    def _follow(self) -> None:
        while self._listener_bus:
            time.sleep(0.5)
            self._poll()

    def _poll(self) -> None:
        with self._lock:
            for run in list(self._followed) if self._listener_bus else ():
                if followed := self._followed.pop(run, None):  # a listener that removes itself polls too
                    self._report(*followed)

    def _report(self, query: Any, posted: set[str]) -> None:
        active, entries = query.isActive, query.recentProgress
        for entry in entries:
            if entry.json in posted:
                continue
            if entry.numInputRows or entry.sink.numOutputRows:
                self.post_to_all(events.QueryProgressEvent(entry))
            else:
                self._post(events.QueryIdleEvent, query, timestamp=entry.timestamp)
        if active:
            self._followed[query.runId] = query, {entry.json for entry in entries}
        else:
            error = query.exception()
            self._post(events.QueryTerminatedEvent, query, exception=error and str(error), errorClassOnException=None)


def _start(self: Any, *args: Any, **options: Any) -> Any:
    self.option("weir.batches", "script")
    query = _start_on_server(self, *args, **options)
    self._session.streams._sqlb.started(query)
    function = getattr(self, "_weir_function", None)
    if function is not None or self._write_proto.format.lower() == "console":
        threading.Thread(target=_deliver, args=(query, function), name=f"stream {query.id}", daemon=True).start()
    return query


# Each execution tells the server which plans Python has collected, so that it can free their rows: see lifetimes.go.
_init_plan, _make_request = LogicalPlan.__init__, SparkConnectClient._execute_plan_request_with_metadata
_unreported: dict[int, collections.deque[int]] = {}  # plan ids, by the id of the client
_latest = threading.local()


def _collected(*plan_ids: int) -> None:
    for queue in _unreported.copy().values():  # no lock, because the collector may interrupt its holder
        queue.extend(plan_ids)


def _watch_plan(self: Any, *args: Any, **options: Any) -> None:
    _init_plan(self, *args, **options)
    weakref.finalize(self, _collected, *{self._root_plan_id, self._plan_id}).atexit = False
    if isinstance(self, SQL):
        _latest.command = self
    elif isinstance(self, CachedRelation):  # the server knows the result of spark.sql by the id of its command
        vars(self)["_weir_command"] = vars(_latest).pop("command", None)


def _report_plans(self: Any, *args: Any, **options: Any) -> Any:
    if id(self) not in _unreported:
        _unreported[id(self)] = collections.deque(maxlen=1_000_000)
        weakref.finalize(self, _unreported.pop, id(self), None).atexit = False
    request, plan_ids = _make_request(self, *args, **options), []
    with contextlib.suppress(IndexError):
        while True:
            plan_ids.append(str(_unreported[id(self)].popleft()))
    if plan_ids:
        request.tags.append("weir.collected " + " ".join(plan_ids))
    return request


_make_headers = ChannelBuilder.metadata


def _count_plans(self: Any) -> list[tuple[str, str]]:
    """Each call tells the server which plans were defined before it: see definitions.go."""
    return [*_make_headers(self), ("weir-plans", str(LogicalPlan._nextPlanId))]


def install() -> None:
    """Patches the client. A second call changes nothing."""
    writer: Any = DataStreamWriter
    _foreach_batch.__doc__ = writer.foreachBatch.__doc__
    writer.foreachBatch, writer.foreach, writer._start_internal = _foreach_batch, _foreach, _start
    vars(queries)["StreamingQueryListenerBus"] = _Listeners
    plan: Any = LogicalPlan
    client: Any = SparkConnectClient
    plan.__init__, client._execute_plan_request_with_metadata = _watch_plan, _report_plans
    channel: Any = ChannelBuilder
    channel.metadata = _count_plans


def run(task: dict[str, Any]) -> None:
    """Delivers the batches of a plain client's query in a worker on the server: see superviseWorker."""
    install()
    # The session knows plans by their ids. The client counts from 0, so each worker takes a range far from that, and
    # does not report its count, which would make the client's later plans look like earlier ones.
    LogicalPlan._nextPlanId = 1 << 62 | hash(task["run"]) % (1 << 61)
    channel: Any = DefaultChannelBuilder("sc://localhost/;session_id=" + task["session"])
    channel.metadata, channel.toChannel = list, lambda: channel._insecure_channel("unix:" + task["socket"])
    session = SparkSession(channel)
    session.client.disable_reattachable_execute()  # so the server cancels the operations of a worker that is killed
    session._set_default_and_active_session(session)  # a pickled session or DataFrame looks for it
    function = __import__("weir_worker.spark").spark.unpickle(task)  # only a worker has that package
    _deliver(queries.StreamingQuery(session, task["query"], task["run"]), function)
