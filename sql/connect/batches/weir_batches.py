"""Runs foreachBatch and the sink console in the script's process, where the stock client would send a pickle.

A thread for each query asks the server for one batch after another. Each request reports the outcome of the batch
before. The messages are wire.NextBatch and batchOffer in the server.
"""

import contextlib
import json
import threading
import traceback
from collections.abc import Callable
from typing import Any

from pyspark.sql.connect import proto
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import CachedRemoteRelation
from pyspark.sql.connect.streaming.readwriter import DataStreamWriter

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


def _start(self: Any, *args: Any, **options: Any) -> Any:
    self.option("weir.batches", "script")
    query = _start_on_server(self, *args, **options)
    function = getattr(self, "_weir_function", None)
    if function is not None or self._write_proto.format.lower() == "console":
        threading.Thread(target=_deliver, args=(query, function), name=f"stream {query.id}", daemon=True).start()
    return query


def install() -> None:
    """Patches the client. A second call changes nothing."""
    writer: Any = DataStreamWriter
    _foreach_batch.__doc__ = writer.foreachBatch.__doc__
    writer.foreachBatch, writer._start_internal = _foreach_batch, _start
