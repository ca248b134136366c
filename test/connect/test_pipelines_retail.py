# mypy: ignore-errors
"""The retail project in SQL, in Python and in dbt must be the same project to its users."""

import collections
import contextlib
import json
import random
import shutil
import subprocess
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path

import pytest
from harness import BIN, ROOT, Weir, dev, eventually, free_port

pytestmark = pytest.mark.long

HERE = Path(__file__).parent / "retail"
RETAIL = ROOT / "examples/retail/project"
TABLES = ["bronze.checkout_events", "silver.sales", "gold.daily_revenue", "gold.departments"]
CANARY = 987654321012
SETTINGS = (
    "archive: true\nerasure: warn\njobs: {retail-archive: {checkpoint_interval: 1s}}\n"
    "identities: {household: [topic:checkout_events.household_id, topic:cart_updates.household_id]}\n"
)
# For each language: the file with silver.sales, what drops its amount, and what changes its rows.
EDITS = {
    "sql": ("sql/sales.sql", ("product_id, quantity, amount, C", "product_id, quantity, C"), ("'unknown'", "'none'")),
    "python": ("sales.py", ('"quantity", "amount", "day"', '"quantity", "day"'), ('"unknown"', '"none"')),
    "dbt": ("dbt/models/sales.sql", (" amount,", ""), ("{{ or_unknown('department') }}", "{{ or_none() }}")),
}
EXPIRE = """
import sys
from confluent_kafka import OFFSET_END, TopicPartition
from confluent_kafka.admin import AdminClient
admin = AdminClient({"bootstrap.servers": sys.argv[1]})
for done in admin.delete_records([TopicPartition("checkout_events", p, OFFSET_END) for p in range(4)]).values():
    print(done.result().low_watermark)
"""


def purchases(count):
    r = random.Random(7)
    for i in range(count):
        yield {
            "household_id": CANARY if i % 97 == 0 else r.randrange(40),
            "store_id": r.randrange(3),
            "basket_id": i // 5,
            "product_id": r.randrange(300),
            "department": r.choice(["DELI", "Produce", "", None]),
            "category": r.choice(["CHEESES", "Äpfel", "", None]),
            "quantity": r.randrange(1, 5),
            "amount": r.randrange(2000) / 100,
            "discount": 0,
            "at": f"2017-03-{r.randrange(1, 9):02}T{r.randrange(24):02}:00:00Z",
        }


LINES = list(purchases(2000))


def departments(lines, unknown):
    """Is the oracle of gold.departments."""
    groups = collections.defaultdict(list)
    for line in lines:
        groups[(line["department"] or unknown).lower()].append(line)
    return sorted(
        f"{name},{len({x['household_id'] for x in group})},{len(group)},"
        f"{sum(Decimal(str(x['amount'])) for x in group):.2f}"
        for name, group in groups.items()
    )


def table(weir, query):
    return sorted(weir.run("sql", "-o", "csv", query).splitlines()[1:])


def reaches(weir, want):
    def check():
        with contextlib.suppress(AssertionError):  # the table may not exist yet
            return table(weir, "SELECT * FROM gold.departments") == want or None

    eventually("the rows of gold.departments", check)


@pytest.fixture(scope="module")
def tools():
    """The folder with dbt, and a Python that has a Kafka client."""
    return Path(subprocess.check_output([ROOT / "deploy/real/py.sh", "dbt"], text=True).strip()).parent


@contextlib.contextmanager
def deployed(language, folder, env, tools) -> Iterator[Weir]:
    project, port = folder / "project", free_port()
    project.mkdir(parents=True)
    (project / "weir.yaml").write_text(
        (RETAIL / "weir.yaml").read_text() + SETTINGS + "dbt: dbt\n" * (language == "dbt")
    )
    shutil.copy(BIN / "baskets.wj", project)
    if language == "sql":
        shutil.copytree(RETAIL / "sql", project / "sql", ignore=shutil.ignore_patterns("*.test.yaml"))
    elif language == "python":
        shutil.copy(HERE / "python/sales.py", project)
    else:
        shutil.copytree(HERE / "dbt", project / "dbt")
    env = env | {"PATH": f"{env['PATH']}:{tools}", "PYTHONPATH": str(ROOT / "deploy/dbt-weir")}
    env |= {"WEIR_SQL_PORT": str(port), "DO_NOT_TRACK": "1", "PYTHONDONTWRITEBYTECODE": "1"}
    with dev(folder, env, "--sql-listen", f"127.0.0.1:{port}") as cluster:
        weir = Weir(project, cluster.lake, cluster.env)
        weir.run("apply", "--yes")
        weir.run("topic", "write", "checkout_events", stdin="".join(json.dumps(line) + "\n" for line in LINES))
        yield weir


def dbt_build(weir):
    subprocess.run(["dbt", "build", "--quiet"], cwd=weir.folder / "dbt", env=weir.env, check=True)


def live_through(language, weir, tools):
    """Takes a project through its first month, and returns its first tables and their lineage."""
    reaches(weir, departments(LINES, "unknown"))
    assert json.loads(weir.run("apply", "--dry-run", "-o", "json")).get("steps") in (None, [])
    jobs = weir.run("list")
    assert "baskets" in jobs and weir.run("dag", "list").count("\n") <= 1, "each view must be a stream"
    seen = {name: table(weir, f"SELECT * FROM {name}") for name in TABLES[1:]}
    seen["bronze"] = table(weir, f"SELECT * EXCEPT (`partition`, `offset`) FROM {TABLES[0]}")
    for name in TABLES:
        seen[name, "types"] = table(weir, f"DESCRIBE {name}")
        tree = weir.run("lineage", name, "--columns", "--upstream")
        seen[name, "lineage"] = [line.split("  (")[0].rstrip() for line in tree.splitlines()]
    if language == "dbt":
        dbt_build(weir)
        model = weir.folder / "dbt/models/shoppers.sql"
        as_table = model.read_text()
        model.write_text(as_table.replace("'table'", "'materialized_view'"))
        assert '"avg(amount)" may mean something else' in weir.run("check", fails=True)
        with pytest.raises(subprocess.CalledProcessError):  # no job keeps the table up
            dbt_build(weir)
        model.write_text(as_table)
        assert "silver.sales.amount" in weir.run("lineage", "reports.shoppers.mean", "--upstream")
        assert table(weir, f"SELECT count(*) FROM reports.shoppers WHERE household_id = {CANARY}") == ["1"]

    file, drop, change = EDITS[language]
    path = weir.folder / file
    original = path.read_text()
    path.write_text(original.replace(*drop))
    assert "amount" in weir.run("apply", "--dry-run", fails=True)

    def archived():
        return table(weir, "SELECT count(*) FROM _archive.checkout_events") == [str(len(LINES))] or None

    eventually("the archive", archived)
    starts = subprocess.check_output([tools / "python3", "-c", EXPIRE, weir.env["WEIR_KAFKA"]], text=True)
    assert sum(map(int, starts.split())) == len(LINES)
    changed = original.replace(*change).replace(
        "{{ or_none() }}", "coalesce(nullif(lower(department), ''), 'none') AS department"
    )
    # The parser changes too, so the records must come from the archive.
    path.write_text(changed)
    for source in (path, weir.folder / "dbt/models/checkout_events.sql"):
        if source.exists():
            source.write_text(source.read_text().replace("discount DECIMAL(12,2)", "discount DOUBLE"))
    weir.run("apply", "--yes")
    reaches(weir, departments(LINES, "none"))
    assert "discount,double" in " ".join(table(weir, f"DESCRIBE {TABLES[0]}"))

    assert table(weir, f"SELECT count(*) FROM silver.sales WHERE household_id = {CANARY}") != ["0"]
    weir.run("erase", f"household={CANARY}", "--yes")
    reaches(weir, departments([line for line in LINES if line["household_id"] != CANARY], "none"))
    for name in TABLES[:2] + ["reports.shoppers"] * (language == "dbt"):
        assert table(weir, f"SELECT count(*) FROM {name} WHERE household_id = {CANARY}") == ["0"]
    assert table(weir, f"SELECT count(*) FROM _archive.checkout_events WHERE string(value) LIKE '%{CANARY}%'") == ["0"]
    return seen


@pytest.fixture(scope="module")
def in_sql(tmp_path_factory, env, tools):
    with deployed("sql", tmp_path_factory.mktemp("sql"), env, tools) as weir:
        return live_through("sql", weir, tools)


@pytest.mark.parametrize("language", ["python", "dbt"])
def test_the_retail_project(language, in_sql, tmp_path, env, tools):
    with deployed(language, tmp_path, env, tools) as weir:
        seen = live_through(language, weir, tools)
    for what, want in in_sql.items():
        assert seen[what] == want, what
