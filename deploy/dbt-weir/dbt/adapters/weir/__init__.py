"""The dbt adapter for Weir: dbt-postgres for the connection, and Delta's statements for the models."""

# mypy: allow-subclassing-any

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dbt.adapters.base import AdapterPlugin, Column, ConstraintSupport
from dbt.adapters.postgres import PostgresAdapter, PostgresConnectionManager, PostgresCredentials
from dbt_common.contracts.constraints import ConstraintType
from dbt_common.exceptions import DbtConfigError

# The types of DESCRIBE that a column definition lacks or reads differently.
STORED_TYPES = {"TIMESTAMP": "timestamp without time zone", "HUGEINT": "DECIMAL(38,0)", "UUID": "VARCHAR"}


@dataclass(kw_only=True)
class WeirCredentials(PostgresCredentials):
    database: str = "lake"
    user: str = "dbt"
    password: str = ""
    autocommit: bool = True
    operators: str | None = None  # by default those that the server has chosen, or else DuckDB's

    def __post_init__(self) -> None:
        if self.database != "lake" or not self.autocommit:
            raise DbtConfigError("Weir needs the database lake and autocommit: remove both from the profile")
        if self.operators not in (None, "duckdb", "postgresql"):
            raise DbtConfigError(f"operators is {self.operators}: write duckdb or postgresql in the profile")

    @property
    def type(self) -> str:
        return "weir"


class WeirConnectionManager(PostgresConnectionManager):
    TYPE = "weir"

    @classmethod
    def open(cls, connection: Any) -> Any:
        connection = super().open(connection)
        with connection.handle.cursor() as cursor:
            cursor.execute("set dialect = duckdb")  # the server may have another default
            operators = connection.credentials.operators
            if operators is None:
                cursor.execute("select current_setting('operators_chosen', true)")
                operators = "duckdb" if cursor.fetchone()[0] == "off" else None
            if operators is not None:
                cursor.execute(f"set operators = {operators}")
        return connection

    def cancel(self, connection: Any) -> None:
        if not connection.handle.closed:
            connection.handle.cancel()


class WeirColumn(Column):
    @property
    def data_type(self) -> str:
        return STORED_TYPES.get(self.dtype) or self.dtype

    def is_numeric(self) -> bool:
        return self.data_type.upper().startswith(("DECIMAL", "NUMERIC"))

    def can_expand_to(self, other_column: Column) -> bool:
        return False  # strings have no length


class WeirAdapter(PostgresAdapter):
    ConnectionManager = WeirConnectionManager
    Column = WeirColumn
    CONSTRAINT_SUPPORT = dict.fromkeys(ConstraintType, ConstraintSupport.NOT_SUPPORTED)

    def _link_cached_relations(self, manifest: Any) -> None:
        """Dropping a table drops no view, so the cache needs no dependencies."""

    def valid_incremental_strategies(self) -> list[str]:
        return ["append", "merge", "delete+insert", "insert_overwrite"]

    @classmethod
    def convert_integer_type(cls, agate_table: Any, col_idx: int) -> str:
        return "bigint"

    @classmethod
    def convert_number_type(cls, agate_table: Any, col_idx: int) -> str:
        return "bigint" if super().convert_number_type(agate_table, col_idx) == "integer" else "double"


Plugin = AdapterPlugin(
    adapter=WeirAdapter,
    credentials=WeirCredentials,
    include_path=str(Path(__file__).parents[2] / "include" / "weir"),
    dependencies=["postgres"],
)
