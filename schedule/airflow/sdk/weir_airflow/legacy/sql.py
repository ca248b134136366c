"""The operators for single databases, which SQLExecuteQueryOperator has replaced.

Each constructor names its arguments, because Airflow reads the signature for default_args and partial.
"""

from __future__ import annotations

from typing import Any

from airflow.providers.common.sql.operators.sql import SQLExecuteQueryOperator


def _arguments(given: dict[str, Any], conn_id: str, **hook_params: Any) -> dict[str, Any]:
    """Returns the arguments of SQLExecuteQueryOperator."""
    hook_params = {name: value for name, value in hook_params.items() if value is not None}
    if hook_params:
        given = {**given, "hook_params": hook_params | (given.get("hook_params") or {})}
    return {"conn_id": conn_id, **given}


class PostgresOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, postgres_conn_id: str = "postgres_default", **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, postgres_conn_id))
        self.postgres_conn_id = self.conn_id


class MySqlOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, mysql_conn_id: str = "mysql_default", database: str | None = None, **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, mysql_conn_id, schema=database))
        self.mysql_conn_id = self.conn_id


class MsSqlOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, mssql_conn_id: str = "mssql_default", database: str | None = None, **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, mssql_conn_id, schema=database))
        self.mssql_conn_id = self.conn_id


class SqliteOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, sqlite_conn_id: str = "sqlite_default", **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, sqlite_conn_id))
        self.sqlite_conn_id = self.conn_id


class OracleOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, oracle_conn_id: str = "oracle_default", **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, oracle_conn_id))
        self.oracle_conn_id = self.conn_id


class JdbcOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(self, *, jdbc_conn_id: str = "jdbc_default", **kwargs: Any) -> None:
        super().__init__(**_arguments(kwargs, jdbc_conn_id))
        self.jdbc_conn_id = self.conn_id


class SnowflakeOperator(SQLExecuteQueryOperator):  # type: ignore[misc]
    def __init__(
        self,
        *,
        snowflake_conn_id: str = "snowflake_default",
        warehouse: str | None = None,
        database: str | None = None,
        role: str | None = None,
        schema: str | None = None,
        **kwargs: Any,
    ) -> None:
        session = {"warehouse": warehouse, "database": database, "role": role, "schema": schema}
        super().__init__(**_arguments(kwargs, snowflake_conn_id, **session))
        self.snowflake_conn_id = self.conn_id

    def _process_output(self, results: list[Any], descriptions: list[Any]) -> list[Any]:
        """This operator returned each row as a dictionary."""
        return [
            [dict(zip((column[0] for column in columns), row, strict=True)) for row in rows] if columns else rows
            for rows, columns in zip(results, descriptions, strict=True)
        ]
