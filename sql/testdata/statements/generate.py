"""Random statements that write to one Delta table, in Spark's SQL.

The generator knows nothing of Weir. Some values have another type than their column, or do not fit it, so a part of
the statements fails in Spark.
"""

import random
from dataclasses import dataclass

# The types of columns, each with the family of values that suits it.
FAMILIES = {
    "tinyint": "int", "smallint": "int", "int": "int", "bigint": "int", "float": "real", "double": "real",
    "decimal(8,2)": "decimal", "decimal(20,0)": "decimal", "string": "string", "varchar(6)": "string",
    "char(6)": "string", "boolean": "boolean", "date": "date", "timestamp": "timestamp", "timestamp_ntz": "timestamp",
    "binary": "binary", "array<int>": "array", "map<string,int>": "map", "struct<a:int,b:string>": "struct",
}
LITERALS = {
    "int": ["0", "1", "-3", "7", "42", "12L", "5S", "-2Y", "100"],
    "large": ["300", "70000", "3000000000", "1e20"],
    "real": ["1.5D", "-2.7D", "0.1F", "2.5e0", "99.995D"],
    "decimal": ["1.50", "2.5", "-0.5", "3.999", "10.005", "7BD"],
    "digits": ["'12'", "' 7 '", "'-1'", "'0'"],
    "string": ["'a'", '"b"', "''", r"'it\'s'", r"'a\\b'", r"'x\ty'", "'Ünï'", "'ab  '"],
    "long": ["'abcdefgh'", "'abc       '", "'1.5'"],
    "boolean": ["true", "false"],
    "date": ["DATE '2026-01-31'", "DATE '2024-02-29'", "DATE '1969-12-31'"],
    "timestamp": ["TIMESTAMP '2026-01-31 10:00:00'", "TIMESTAMP '2024-02-29 23:30:00.25-02:00'"],
    "day": ["'2026-01-31'", "'2026-2-3'", "'2026-01-30 12:00:00'"],
    "binary": ["X'4142'", "X''"],
    "array": ["array(1, 2)", "array()", "array(3, NULL)", "array(1.7, 2.2)"],
    "map": ["map('k', 1)", "map('k', 2L, 'l', NULL)"],
    "struct": ["named_struct('a', 1, 'b', 'x')", "named_struct('a', 2.9, 'b', '5')"],
    "record": ["named_struct('b', '8', 'a', 9)", "struct(4, 'y')", "named_struct('a', 6)",
               "named_struct('a', 1, 'b', 'x', 'c', 2)"],
}
RELATED = {
    "int": ["real", "decimal", "digits", "large", "boolean"], "real": ["int", "decimal", "digits", "large"],
    "decimal": ["int", "real", "digits", "large"], "string": ["int", "real", "decimal", "boolean", "date", "long"],
    "boolean": ["int"], "date": ["timestamp", "day"], "timestamp": ["date", "day"], "binary": ["string"],
    "struct": ["record"],
}
# A family in braces stands for a value of it.
FORMS = {
    "int": ["{int} + {int}", "{int} % 3", "{int} div 2", "length({string})", "dayofweek({date})", "nvl({int}, 0)",
            "cast({decimal} AS int)", "if({boolean}, {int}, {int})", "{int} ^ 3"],
    "real": ["{int} / 2", "{real} * 2", "{real} - {int}", "{int} / {int}"],
    "decimal": ["{decimal} * 1.1", "{decimal} / 3", "round({decimal}, 1)", "{decimal} + {int}"],
    "string": ["concat({string}, 'z')", "substr({string}, 0, 2)", "upper({string})", "cast({int} AS string)",
               "date_format({date}, 'MM-dd')", "regexp_replace({string}, '[a-b]', '_')"],
    "boolean": ["({int} > {int})", "({string} IS NULL)", "({int} <=> {int})"],
    "date": ["date_add({date}, 1)", "last_day({date})", "to_date({timestamp})", "add_months({date}, 1)"],
    "timestamp": ["{timestamp} + INTERVAL 90 MINUTES", "date_trunc('DAY', {timestamp})"],
    "array": ["array({int}, {int})"],
    "struct": ["named_struct('a', {int}, 'b', {string})"],
}
SOURCE = """CREATE OR REPLACE TEMPORARY VIEW src AS SELECT * FROM VALUES
(1, 'a', 10, 1.25, 0.5D, 'x', true, DATE '2026-01-31', TIMESTAMP '2026-01-31 08:00:00'),
(2, 'b', -4, 2.50, 2.5D, 'ab', false, DATE '2025-12-31', TIMESTAMP '1999-12-31 23:59:59.5'),
(3, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
(5, 'c', 7, -9.99, -1.75D, '', true, DATE '2024-02-29', TIMESTAMP '2026-03-01 00:00:00'),
(8, NULL, 3, 0.05, 30D, 'Ü', false, DATE '2026-02-01', TIMESTAMP '2026-01-31 10:00:00')
AS v(k, g, n, m, x, w, b, d, ts)"""


@dataclass
class Column:
    name: str
    family: str


def family_of(type_name: str) -> str:
    word = type_name.replace("<", "(").split("(")[0]
    return next((family for name, family in FAMILIES.items() if name.startswith(word)), "string")


SOURCE_COLUMNS = [Column(*pair.split(":")) for pair in
                  "k:int g:string n:int m:decimal x:real w:string b:boolean d:date ts:timestamp".split()]


def qualified(alias: str, columns: list[Column]) -> list[Column]:
    return [Column(f"{alias}.{c.name}", c.family) for c in columns]


class Generator:
    """The caller updates columns and partitions after each statement. Every table has id, p and q."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.table = f"t{seed}"
        self.columns: list[Column] = []
        self.partitions: list[str] = []
        self.names = 0

    def pick(self, *choices: str) -> str:
        return self.random.choice(choices)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def maybe(self, probability: float, text: str) -> str:
        return text if self.chance(probability) else ""

    def new_name(self) -> str:
        self.names += 1
        return f"c{self.names}"

    def some(self, columns: list[Column], most: int) -> list[Column]:
        return self.random.sample(columns, self.random.randint(1, min(most, len(columns))))

    def leaf(self, family: str, scope: list[Column]) -> str:
        names = [c.name for c in scope if c.family == family]
        return self.pick(*(names if names and self.chance(0.75) else LITERALS[family]))

    def value(self, family: str, scope: list[Column]) -> str:
        if family not in FORMS or self.chance(0.6):
            return self.leaf(family, scope)
        first, *parts = self.pick(*FORMS[family]).split("{")
        return first + "".join(self.leaf(part.split("}")[0], scope) + part.split("}")[1] for part in parts)

    def family_for(self, column: Column) -> str:
        if self.chance(0.02):
            return self.pick(*LITERALS)
        return self.pick(*RELATED.get(column.family, [column.family])) if self.chance(0.3) else column.family

    def cell(self, column: Column, scope: list[Column], family: str = "", default: bool = False) -> str:
        if column.name == "id":
            return self.pick("k", "k + 1") if scope == SOURCE_COLUMNS else str(self.random.randint(1, 9))
        if column.name == "p":
            return "g" if scope == SOURCE_COLUMNS else self.pick("'a'", "'a'", "'b'", "'c'", "NULL", "''")
        if column.name == "q":
            return "k % 2" if scope == SOURCE_COLUMNS else self.pick("0", "1")
        if self.chance(0.14):
            return "DEFAULT" if default and self.chance(0.5) else "NULL"
        return self.value(family or self.family_for(column), scope)

    def condition(self, scope: list[Column], depth: int = 1) -> str:
        if depth > 0 and self.chance(0.35):
            form = self.pick("{} AND {}", "({} OR {})", "NOT ({} AND {})")
            return form.format(self.condition(scope, 0), self.condition(scope, 0))
        column = self.random.choice(scope)
        name, family = column.name, column.family
        if family in ("array", "map", "struct"):
            return {"array": f"size({name}) > 1", "map": f"{name}['k'] = 1", "struct": f"{name}.a < 3"}[family]
        if self.chance(0.25):
            family = {"int": self.pick("decimal", "digits"), "real": "decimal", "date": "day"}.get(family, family)
        a, b = self.leaf(family, []), self.value(family, scope)
        forms = [f"{name} {self.pick('=', '<>', '<', '>=', '>', '<=>')} {x}" for x in (a, a, b)]
        forms += [f"{name} IS {self.pick('', 'NOT ')}NULL", f"{name} {self.pick('', 'NOT ')}IN ({a}, {b})"]
        forms += [f"{name} LIKE 'a%'" if family == "string" else f"{name} BETWEEN {a} AND {b}"]
        return self.pick(*forms)

    def select(self, columns: list[Column], fixed: dict[str, str] | None = None) -> str:
        items = [f"{(fixed or {}).get(c.name) or self.cell(c, SOURCE_COLUMNS)} AS {c.name}" for c in columns]
        return f"SELECT {', '.join(items)} FROM src" + self.maybe(0.3, " WHERE " + self.condition(SOURCE_COLUMNS))

    def rows(self, columns: list[Column]) -> str:
        if self.chance(0.45):
            return self.select(columns)
        families = [self.family_for(c) for c in columns]
        rows = [", ".join(self.cell(c, [], f, True) for c, f in zip(columns, families, strict=True))
                for _ in range(self.random.randint(1, 3))]
        return "VALUES " + ", ".join(f"({row})" for row in rows)

    def layout(self, defaults: bool = False) -> str:
        properties = [self.maybe(0.35, "'delta.columnMapping.mode' = 'name'"),
                      self.maybe(0.15, "delta.enableDeletionVectors = true"),
                      self.maybe(0.15, "delta.enableChangeDataFeed = true"),
                      "'delta.feature.allowColumnDefaults' = 'supported'" if defaults else ""]
        listed = ", ".join(p for p in properties if p)
        partitions = self.pick("", "", " PARTITIONED BY (p)", " PARTITIONED BY (p, q)")
        return " USING DELTA" + partitions + (f" TBLPROPERTIES ({listed})" if listed else "")

    def create(self, verb: str = "CREATE") -> str:
        defaults = self.chance(0.35)
        columns = ["p string", "q int"]
        for type_name in self.random.sample(list(FAMILIES), 4):
            default = f" DEFAULT {self.leaf(FAMILIES[type_name], [])}" if defaults and self.chance(0.5) else ""
            columns.append(f"{self.new_name()} {type_name}{default}" + self.maybe(0.1, r" COMMENT 'it\'s'"))
        self.random.shuffle(columns)
        key = "id int" + self.maybe(0.3, " NOT NULL")
        return f"{verb} TABLE {self.table} ({key}, {', '.join(columns)}){self.layout(defaults)}"

    def replace(self) -> str:
        verb = self.pick("CREATE OR REPLACE", "REPLACE")
        if self.chance(0.3):
            return self.create(verb)
        families = self.random.sample(list(FORMS), 3)
        items = ", ".join(f"{self.value(family, SOURCE_COLUMNS)} AS {self.new_name()}" for family in families)
        return f"{verb} TABLE {self.table}{self.layout()} AS SELECT k AS id, g AS p, {items}, k % 2 AS q FROM src"

    def insert(self, verb: str = "INTO") -> str:
        head, columns = f"INSERT {verb} {self.maybe(0.2, 'TABLE ')}{self.table}", self.columns
        if self.partitions and self.chance(0.5):
            static = self.partitions[:self.random.randint(0, len(self.partitions))]
            values = {"p": self.pick("'a'", "'b'"), "q": self.pick("0", "'1'")}
            head += f" PARTITION ({', '.join(f'{p} = {values[p]}' if p in static else p for p in self.partitions)})"
            columns = [c for c in columns if c.name not in static]
        if self.chance(0.6):
            return f"{head} {self.rows(columns[:-1] if self.chance(0.05) else columns)}"
        columns = [c for c in self.random.sample(columns, len(columns)) if c.name == "id" or self.chance(0.8)]
        if self.chance(0.35):
            return f"{head} BY NAME {self.select(columns)}"
        return f"{head} ({', '.join(c.name for c in columns)}) {self.rows(columns)}"

    def overwrite(self) -> str:
        if self.chance(0.7):
            return self.insert("OVERWRITE")
        where = self.pick("p = 'a'", "p IN ('a', 'b') AND id > 0", "upper(p) = 'A'", "id < 6")
        rows = self.select(self.columns, {"p": "'a'"})
        return f"INSERT INTO {self.table} REPLACE WHERE {where} {rows}"

    def assignments(self, scope: list[Column]) -> str:
        columns = [Column(c.name + ".a", "int") if c.family == "struct" and self.chance(0.4) else c
                   for c in self.some(self.columns, 3)]
        return ", ".join(f"{c.name} = {self.cell(c, scope, default=True)}" for c in columns)

    def update(self) -> str:
        alias = self.maybe(0.3, " t")
        scope = qualified("t", self.columns) if alias else self.columns
        where = self.maybe(0.7, " WHERE " + self.condition(scope))
        return f"UPDATE {self.table}{alias} SET {self.assignments(scope)}{where}"

    def delete(self) -> str:
        if self.chance(0.08):
            return f"{self.pick('DELETE FROM', 'TRUNCATE TABLE')} {self.table}"
        return f"DELETE FROM {self.table} WHERE {self.condition(self.columns)}"

    def merge(self) -> str:
        target, source = qualified("t", self.columns), qualified("s", SOURCE_COLUMNS)
        evolve = ""
        if self.chance(0.45):
            evolve = self.maybe(0.3, " WITH SCHEMA EVOLUTION")
            columns = [c for c in self.columns if c.name == "id" or self.chance(0.8 if evolve else 0.98)]
            extra = self.new_name()
            if self.chance(0.4):
                columns.append(Column(extra, "int"))
            using, on = f"({self.select(columns, {extra: self.pick('n', 'w', 'm')})})", "t.id = s.id"
            source, update, insert = [Column("s.id", "int")], "*", "*"
        else:
            using, on = "src", self.pick("t.id = s.k", "t.id = s.k", "t.id = s.k AND t.p <=> s.g", "t.p = s.g")
            columns = [c for c in self.columns if c.name == "id" or self.chance(0.6)]
            update = self.assignments(target + source)
            values = ", ".join(self.cell(c, source, default=True) for c in columns)
            insert = f"({', '.join(c.name for c in columns)}) VALUES ({values})"

        def clause(match: str, scope: list[Column], conditional: float, action: str) -> str:
            return f" WHEN {match}{self.maybe(conditional, ' AND ' + self.condition(scope))} THEN {action}"

        unmatched = self.pick("DELETE", "UPDATE SET " + self.assignments(target))
        clauses = (self.maybe(0.3, clause("MATCHED", target + source, 0.85, "DELETE"))
                   + self.maybe(0.75, clause("MATCHED", target + source, 0.3, "UPDATE SET " + update))
                   + self.maybe(0.8, clause("NOT MATCHED", source, 0.3, "INSERT " + insert))
                   + self.maybe(0.25, clause("NOT MATCHED BY SOURCE", target, 0.5, unmatched)))
        return f"MERGE{evolve} INTO {self.table} t USING {using} s ON {on}{clauses or ' WHEN MATCHED THEN DELETE'}"

    def alter(self) -> str:
        column = self.random.choice([c for c in self.columns if c.name.startswith("c")] or [Column("absent", "int")])
        return f"ALTER TABLE {self.table} " + self.pick(
            f"ADD COLUMNS ({self.new_name()} {self.pick(*FAMILIES)}{self.pick('', ' FIRST', ' AFTER id')})",
            f"ADD COLUMN {self.new_name()} {self.pick(*FAMILIES)} COMMENT \"new\"",
            f"RENAME COLUMN {column.name} TO {self.new_name()}", f"DROP COLUMN {column.name}",
            f"ALTER COLUMN {column.name} " + self.pick("FIRST", "AFTER id", "COMMENT 'changed'"),
            f"ALTER COLUMN {column.name} " + self.pick("SET DEFAULT " + self.leaf(column.family, []), "DROP DEFAULT"),
            f"ADD CONSTRAINT {self.new_name()} CHECK ({self.pick('id < 9', 'id / 2 > 0', 'nvl(q, 0) >= 0')})")

    def settings(self) -> list[str]:
        return [SOURCE, "SET spark.sql.sources.partitionOverwriteMode = " + self.pick("static", "dynamic")]

    def statement(self, rows: int) -> str:
        if not self.columns:
            return self.create()
        if rows < 2:
            return self.insert()
        kinds = [self.insert, self.overwrite, self.update, self.delete, self.merge, self.alter, self.replace]
        return self.random.choices(kinds, [15, 17, 21, 10, 22, 10, 5])[0]()
