"""SQL by connections of Airflow's, over the drivers that the user has."""
from __future__ import annotations

import datetime
import importlib
import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Callable, Optional, Union

from ._context import AirflowException, BaseHook, Connection
from ._dag import BaseOperator
from ._operators import Brancher, call
from ._sensors import BaseSensorOperator

DRIVERS = {"sqlite": ["sqlite3"], "duckdb": ["duckdb"], "postgres": ["psycopg", "psycopg2"], "mysql": ["pymysql", "MySQLdb"]}


def connect(conn: Connection, database: Optional[str] = None) -> Any:
    if conn.conn_type not in DRIVERS:
        raise AirflowException("connection %s is of type %r: want one of %s" % (conn.conn_id, conn.conn_type, ", ".join(DRIVERS)))
    for name in DRIVERS[conn.conn_type]:
        try:
            driver = importlib.import_module(name)
            break
        except ImportError:
            continue
    else:
        raise AirflowException("connection %s needs a driver where the tasks run: pip install %s" % (conn.conn_id, DRIVERS[conn.conn_type][0]))
    if conn.conn_type in ("sqlite", "duckdb"):
        return driver.connect(database or conn.host or "/" + conn.schema)
    named = {"host": conn.host, "port": conn.port, "user": conn.login, "password": conn.password,
             "dbname" if conn.conn_type == "postgres" else "database": database or conn.schema, **conn.extra_dejson}
    return driver.connect(**{k: v for k, v in named.items() if v not in (None, "")})


def fetch_all_handler(cursor: Any) -> Optional[list[tuple[Any, ...]]]:
    return cursor.fetchall() if cursor.description is not None else None


def fetch_one_handler(cursor: Any) -> Optional[tuple[Any, ...]]:
    return cursor.fetchone() if cursor.description is not None else None


def statements(sql: str) -> list[str]:
    """Cuts at semicolons outside quotes and comments."""
    found, start, i = [], 0, 0
    while i < len(sql):
        for opening, closing in (("--", "\n"), ("/*", "*/"), ("'", "'"), ('"', '"'), ("$$", "$$")):
            if sql.startswith(opening, i):
                end = sql.find(closing, i + len(opening))
                i = len(sql) if end < 0 else end + len(closing)
                break
        else:
            if sql[i] == ";":
                found.append(sql[start:i])
                start = i + 1
            i += 1
    return [s.strip() for s in [*found, sql[start:]] if s.strip()]


class DbApiHook(BaseHook):
    """A database by its connection."""

    default = ""

    def __init__(self, conn_id: Optional[str] = None, schema: Optional[str] = None, **named: Any) -> None:
        self.conn_id = conn_id or next((v for k, v in named.items() if k.endswith("conn_id")), self.default)
        self.database = schema or named.get("database")

    def get_conn(self) -> Any:
        return connect(Connection.get(self.conn_id), self.database)

    def run(self, sql: Union[str, Iterable[str]], autocommit: bool = False, parameters: Any = None, handler: Any = None,
            split_statements: bool = False, return_last: bool = True) -> Any:
        todo = (statements(sql) if split_statements else [sql]) if isinstance(sql, str) else list(sql)
        results = []
        db = self.get_conn()
        try:
            cursor = db.cursor()
            for statement in todo:
                print(statement, flush=True)
                cursor.execute(*([statement, parameters] if parameters else [statement]))
                if handler:
                    results.append(handler(cursor))
                if autocommit:
                    db.commit()
            db.commit()
        finally:
            db.close()
        if handler is None:
            return None
        return (results[-1] if results else None) if isinstance(sql, str) and return_last else results

    def get_records(self, sql: str, parameters: Any = None) -> Any:
        return self.run(sql, parameters=parameters, handler=fetch_all_handler)

    def get_first(self, sql: str, parameters: Any = None) -> Any:
        return self.run(sql, parameters=parameters, handler=fetch_one_handler)

    def insert_rows(self, table: str, rows: Iterable[Sequence[Any]], target_fields: Optional[Sequence[str]] = None, commit_every: int = 1000) -> None:
        """Commits after each commit_every rows, or once if that is 0. As in Airflow, the names are SQL and are not quoted."""
        kind = Connection.get(self.conn_id).conn_type
        mark = "?" if kind in ("sqlite", "duckdb") else "%s"
        columns = " (%s)" % ", ".join(target_fields) if target_fields else ""
        left = (tuple(map(sqlite_value, row) if kind == "sqlite" else row) for row in rows)
        db = self.get_conn()
        try:
            while batch := list(itertools.islice(left, commit_every or None)):
                db.cursor().executemany("INSERT INTO %s%s VALUES (%s)" % (table, columns, ", ".join([mark] * len(batch[0]))), batch)
                db.commit()
        finally:
            db.close()


def sqlite_value(value: Any) -> Optional[str]:
    """Airflow sends text, which SQLite converts to the column's type."""
    return value.isoformat() if isinstance(value, datetime.datetime) else value if value is None else str(value)


class SqliteHook(DbApiHook):
    default = "sqlite_default"


class PostgresHook(DbApiHook):
    default = "postgres_default"


class MySqlHook(DbApiHook):
    default = "mysql_default"


class Query(BaseOperator):
    """Has in common what has SQL and a connection."""

    template_fields: Sequence[str] = ("sql", "parameters")
    template_ext: Sequence[str] = (".sql",)
    default = ""

    def __init__(
        self, *, sql: Any, conn_id: Optional[str] = None, parameters: Union[Mapping[str, Any], Sequence[Any], None] = None,
        database: Optional[str] = None, postgres_conn_id: Optional[str] = None, mysql_conn_id: Optional[str] = None,
        sqlite_conn_id: Optional[str] = None, **kwargs: Any,
    ) -> None:
        super().__init__(**kwargs)
        self.sql, self.parameters, self.database = sql, parameters, database
        self.conn_id = conn_id or postgres_conn_id or mysql_conn_id or sqlite_conn_id or self.default
        if not self.conn_id:
            raise AirflowException("%s needs conn_id: the connection to its database" % self.task_id)

    def connections(self) -> list[str]:
        return [self.conn_id]

    @property
    def hook(self) -> DbApiHook:
        return DbApiHook(self.conn_id, self.database)


class SQLExecuteQueryOperator(Query):
    """Its result is what the last statement found."""

    def __init__(self, *, autocommit: bool = False, handler: Optional[Callable[[Any], Any]] = fetch_all_handler, split_statements: Optional[bool] = None,
                 return_last: bool = True, show_return_value_in_logs: bool = False, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.autocommit, self.handler, self.return_last = autocommit, handler, return_last
        self.split_statements = split_statements

    def execute(self, context: Any) -> Any:
        split = self.split_statements
        if split is None:  # sqlite takes one statement at a time
            split = Connection.get(self.conn_id).conn_type == "sqlite"
        return self.hook.run(self.sql, self.autocommit, self.parameters, self.handler if self.do_xcom_push else None, split, self.return_last)


class PostgresOperator(SQLExecuteQueryOperator):
    default = "postgres_default"


class MySqlOperator(SQLExecuteQueryOperator):
    default = "mysql_default"


class SqliteOperator(SQLExecuteQueryOperator):
    default = "sqlite_default"


class SQLCheckOperator(Query):
    """Fails unless the first row is there and all of it is true."""

    def execute(self, context: Any) -> None:
        row = self.hook.get_first(self.sql, self.parameters)
        if not row or not all(row):
            raise AirflowException("the check failed: %s returned %r" % (self.sql, row))


class SQLValueCheckOperator(Query):
    """Fails unless the first row has a value, give or take a share of it."""

    template_fields: Sequence[str] = ("sql", "parameters", "pass_value")

    def __init__(self, *, pass_value: Any, tolerance: Optional[float] = None, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.pass_value, self.tolerance = pass_value, tolerance

    def execute(self, context: Any) -> None:
        row = self.hook.get_first(self.sql, self.parameters)

        def passes(value: Any) -> bool:
            try:
                want = float(self.pass_value)
            except ValueError:
                return str(value) == str(self.pass_value)
            return abs(float(value) - want) <= abs(want) * (self.tolerance or 0)

        if not row or not all(map(passes, row)):
            raise AirflowException("the check failed: %s returned %r, want %r" % (self.sql, row, self.pass_value))


class BranchSQLOperator(Query, Brancher):
    """Chooses by the first value of the first row."""

    def __init__(self, *, follow_task_ids_if_true: Any, follow_task_ids_if_false: Any, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.branches = {True: follow_task_ids_if_true, False: follow_task_ids_if_false}

    def execute(self, context: Any) -> Any:
        row = self.hook.get_first(self.sql, self.parameters)
        word = str(row[0] if row else None).strip().lower()
        if word not in ("true", "t", "yes", "y", "on", "1", "false", "f", "no", "n", "off", "0"):
            raise AirflowException("%s returned %r: want a boolean, a number 0 or 1, or a word such as yes" % (self.sql, row))
        return self.follow(self.branches[word in ("true", "t", "yes", "y", "on", "1")], context)


class SqlSensor(BaseSensorOperator):
    """Waits until the first value of the first row is there and true."""

    template_fields: Sequence[str] = ("sql", "parameters")
    template_ext: Sequence[str] = (".sql",)

    def __init__(
        self, *, conn_id: str, sql: str, parameters: Any = None, success: Optional[Callable[[Any], bool]] = None,
        failure: Optional[Callable[[Any], bool]] = None, selector: Callable[[Any], Any] = lambda row: row[0], fail_on_empty: bool = False, **kwargs: Any,
    ) -> None:
        super().__init__(**kwargs)
        self.conn_id, self.sql, self.parameters = conn_id, sql, parameters
        self.success, self.failure, self.selector, self.fail_on_empty = success, failure, selector, fail_on_empty

    def poke(self, context: Any) -> bool:
        row = DbApiHook(self.conn_id).get_first(self.sql, self.parameters)
        if not row:
            if self.fail_on_empty:
                raise AirflowException("%s returned no rows" % self.sql)
            return False
        value = self.selector(row)
        if self.failure and call(self.failure, [value], {}, {}):
            raise AirflowException("failure holds for %r" % (value,))
        return bool(call(self.success, [value], {}, {}) if self.success else value)
