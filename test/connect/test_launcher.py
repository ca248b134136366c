# mypy: allow-untyped-decorators
"""weir run with PySpark scripts."""

import os
import signal
import subprocess
import sys
import textwrap
import zipfile
from pathlib import Path

import pytest
from harness import PATIENCE, ROOT, Weir, eventually

SESSION = "from pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n"
FACTORY = """
from airflow.providers.standard.operators.empty import EmptyOperator
from airflow.sdk import DAG
def make(name):
    with DAG(name) as dag:
        EmptyOperator(task_id="a")
    return dag
"""


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(textwrap.dedent(text))


def run(weir: Weir, script: str, *args: str, start: str = SESSION, fails: bool = False) -> str:
    write(weir.folder, {"job.py": start + textwrap.dedent(script)})
    return weir.run("run", "job.py", *args, fails=fails)


@pytest.mark.parametrize(
    ("text", "is_script"),
    [
        ('"""The DAG has:\nfrom airflow import DAG\n"""\nimport pyspark.sql', True),
        ("from common import session", True),
        ("import pyspark, plain, missing", True),
        ("import pyspark\nfrom airflow import DAG", False),
        ("import pyspark\nfrom common.factory import make", False),
        ("import pyspark, company", False),
        ("import pyspark, plugin", False),
        ("import pyspark, importlib\nimportlib.import_module('airflow.sdk')", False),
        ("import plain  # pyspark", False),
    ],
)
def test_kind(tmp_path: Path, text: str, is_script: bool) -> None:
    files = {
        "jobs/job.py": text + "\nraise SystemExit(1)",
        "common/session.py": "from . import inner",
        "common/inner.py": "from . import session\ndef get():\n    import delta",
        "common/factory.py": FACTORY,
        "site/company/dags.py": FACTORY,
        "jobs/plugins/plugin.py": FACTORY,
        "site/plain.py": "# for airflow too",
    }
    write(tmp_path, files)
    command = [sys.executable, str(ROOT / "cmd/weir/pyspark/kind.py"), "read", "jobs/job.py"]
    assert bool(subprocess.check_output(command, cwd=tmp_path, env={"PYTHONPATH": "site"})) == is_script


@pytest.mark.parametrize("case", ["seen", "hidden", "relative", "offline", "no_launch"])
def test_dag_that_imports_pyspark(cluster: Weir, tmp_path: Path, case: str) -> None:
    name = {"seen": "'factory'", "relative": "open('name').read()"}.get(case, "'fac' + 'tory'")
    text = f"def task():\n    import pyspark\ndag = __import__({name}).make('run_{case}')"
    write(tmp_path, {"dags/factory.py": FACTORY, "dags/etl.py": text, "dags/name": "factory"})
    weir = Weir(tmp_path, cluster.lake, cluster.env)
    if case == "offline":  # no environment can be built
        weir.env |= {"WEIR_PYTHON_INTERPRETER": "", "WEIR_PYTHON_CACHE": os.devnull}
    if case == "no_launch":
        weir.env["WEIR_PYSPARK"] = "%"
    started = weir.run("run", "dags/etl.py", "--python", sys.executable).strip()
    assert started and started in cluster.run("dag", "runs", f"run_{case}", "-o", "json")


def test_script_without_an_environment(weir: Weir) -> None:
    weir.env |= {"WEIR_PYTHON_INTERPRETER": "", "WEIR_PYTHON_CACHE": os.devnull}
    assert "the Python environment cannot be built" in run(weir, "", fails=True)


def test_classic_session(weir: Weir) -> None:
    script = """
        import sys
        from py4j.protocol import Py4JJavaError
        from pyspark import *
        from pyspark.sql import SparkSession, SQLContext
        sc = SparkContext(conf=SparkConf().setMaster("local[2]").setAppName("shop"))
        sc.setLogLevel("WARN")
        sc._jsc.hadoopConfiguration().set("fs.s3a.path.style.access", "true")
        with SparkSession.builder.master("local[*]").enableHiveSupport().getOrCreate() as spark:
            assert spark is SparkSession(sc) is SQLContext(sc) is SparkSession.getActiveSession()
            assert isinstance(spark, SparkSession) and not isinstance(sc, SparkSession)
            print(__name__, sys.argv, spark.sparkContext.appName, spark.range(1).rdd.isEmpty())
            print(sc.getConf().get("spark.hadoop.fs.s3a.path.style.access"))
    """
    assert run(weir, script, "--", "--env", "a b", start="") == "__main__ ['job.py', '--env', 'a b'] shop False\ntrue\n"


@pytest.mark.long
def test_pandas_loads_on_demand(weir: Weir) -> None:
    script = """
        import sys
        assert spark.range(1).collect()[0].id == 0
        assert "pandas" not in sys.modules
        import pandas
        frame = pandas.DataFrame({"at": pandas.to_datetime(["2026-01-31"])})
        print(spark.createDataFrame(frame).toPandas()["at"][0])
    """
    assert run(weir, script) == "2026-01-31 00:00:00\n"


def test_options(weir: Weir) -> None:
    write(weir.folder, {"job.conf": "spark.a file\nspark.b=file", "data/n.txt": "7", "beside.py": "N = 10"})
    write(weir.folder, {"data/added.py": ""})
    with zipfile.ZipFile(weir.folder / "lib.zip", "w") as archive:
        archive.writestr("zipped.py", "N = 100")
    script = """
        spark.sparkContext.addPyFile("data/added.py")
        import added, beside, zipped
        from pyspark import SparkFiles
        from pyspark.sql.functions import udf
        n = spark.sparkContext.broadcast(int(open(SparkFiles.get("n.txt")).read()))
        total = spark.range(1).select(udf(lambda _: n.value + beside.N + zipped.N, "long")("id")).first()[0]
        SparkSession.builder.config("spark.c", "script").getOrCreate()
        print(total, *(spark.conf.get("spark." + key) for key in ("a", "b", "c", "app.name")))
    """
    options = "--properties-file job.conf --conf spark.b=x,y --conf spark.c=flag --files data/n.txt --py-files lib.zip"
    inert = "--master weir --driver-memory 1g --num-executors 3 --packages a:b:1 --verbose"
    assert run(weir, script, *options.split(), *inert.split()) == "117 file x,y script job.py\n"


@pytest.mark.long
def test_zone_and_ansi(weir: Weir) -> None:
    script = """print(*spark.sql("select hour(timestamp_seconds(0)), cast('a' as int)").first())"""
    weir.env["TZ"] = "Asia/Tokyo"
    assert "CAST_INVALID_INPUT" in run(weir, script, fails=True)
    assert run(weir, script, "--ansi=false") == "9 None\n"
    write(weir.folder, {"weir.yaml": "project: shop\ndialect: spark\nansi: false\n"})
    assert run(weir, script) == "0 None\n"


def test_missing_things_raise_at_once(weir: Weir) -> None:
    script = """
        from delta import DeltaTable
        from pyspark.sql.utils import AnalysisException
        for call in (
            lambda: spark.table("absent"), lambda: spark.read.load("absent", "delta"), lambda: spark.range(1)["absent"],
            lambda: DeltaTable.forPath(spark, "absent"), lambda: DeltaTable.forName(spark, "absent"),
            lambda: spark.range(1).select("absent"),
        ):
            try:
                call()
            except AnalysisException:
                print("missing")
    """
    assert run(weir, script) == "missing\n" * 6


@pytest.mark.long
def test_table_exists_as_in_old_scripts(weir: Weir) -> None:
    weir.run("sql", "create table shop.orders as select 1 as n")
    script = """
        exists = spark._jsparkSession.catalog().tableExists
        print(exists("shop.orders"), exists("shop", "orders"), exists("shop", "absent"))
    """
    assert run(weir, script) == "True True False\n"


def test_refused_calls(weir: Weir) -> None:
    calls = {
        "spark.range(1).rdd.map(str)": "RDD.map",
        "spark.sparkContext.parallelize([])": "SparkContext.parallelize",
        "spark._jvm.org": "SparkSession._jvm",
        "spark.range(1)._jdf": "DataFrame._jdf",
        "from pyspark.ml.feature import Tokenizer": "pyspark.ml",
    }
    script = "".join(f"try: {call}\nexcept Exception as error: print(error)\n" for call in calls)
    for line, name in zip(run(weir, script).splitlines(), calls.values(), strict=True):
        assert line.startswith(f"{name} is not supported") and "--engine spark" in line


def test_refused_flags(weir: Weir) -> None:
    write(weir.folder, {"job.py": SESSION, "job.sql": "select 1"})
    for args, message in {
        "job.py --engine flink": "want weir, spark or airflow",
        "job.py --fresh": "add --engine weir",
        "job.py --fresh --engine weir": "--fresh does not apply",
        "job.py --archives a.zip": "--archives (spark.archives) is not supported",
        "job.py --py-files absent.zip": "--py-files takes files on this machine",
        "job.py --conf spark.sql.unheard=1": "spark.sql.unheard",
        "job.py --day 1": "weir run job.py -- ARGUMENTS",
        "job.sql --conf a=b": "--conf does not apply",
        "absent.py --engine weir": "no such file",
    }.items():
        assert message in weir.run("run", *args.split(), fails=True)


def test_agg_and_to_json_as_under_spark_submit(weir: Weir) -> None:
    script = """
        names = "price volume qty amount fare tip tax total cost".split()
        frame = spark.range(1).selectExpr(*("1 AS " + name for name in names))
        for count in (4, 9):
            print(*(name[4:-1] for name in frame.agg(dict.fromkeys(names[:count], "max")).columns))
        texts = spark.range(2).toJSON()
        print(*texts.collect(), *texts.take(1), texts.first(), texts.count())
    """
    assert run(weir, script).splitlines() == [
        "volume amount price qty",
        "price total amount cost qty tip volume fare tax",
        '{"id":0} {"id":1} {"id":0} {"id":0} 2',
    ]


def test_actions_after_the_main_thread(weir: Weir) -> None:
    script = """
        import atexit, threading
        def late():
            threading.main_thread().join()
            print(spark.range(2).count())
        print(spark.range(1).count())
        threading.Thread(target=late).start()
        atexit.register(lambda: print(spark.range(3).count()))
    """
    assert run(weir, script).split() == ["1", "2", "3"]


@pytest.mark.long
def test_traceback(weir: Weir) -> None:
    first = f'Traceback (most recent call last):\n  File "{weir.folder}/job.py", line 3'
    assert first in run(weir, "1 / 0", fails=True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("action", "lines"),
    [
        ("joined.show()", [7, 5]),
        ("joined.write.parquet('out')", [7, 5]),
        ("good.filter('absent').count()", [7]),
        ("with spark: joined.count()", [7]),
    ],
)
def test_traceback_names_the_wrong_transformation(weir: Weir, action: str, lines: list[int]) -> None:
    script = f"""
        good = spark.range(1)
        bad = good.filter("absent > 0")
        joined = good.join(bad.limit(1), "id")
        {action}
    """
    places = [line for line in run(weir, script, fails=True).splitlines() if line.startswith("  File ")]
    assert places == [f'  File "{weir.folder}/job.py", line {n}, in <module>' for n in lines]


@pytest.mark.parametrize(
    ("ending", "code"),
    [
        ("raise SystemExit(3)", 3),
        ("os.kill(os.getpid(), signal.SIGTERM)", 143),
        ("os.kill(os.getpid(), signal.SIGKILL)", -signal.SIGKILL),
        ("os.kill(server, signal.SIGKILL); spark.range(1).collect()", 1),
        ("try:\n os.killpg(0, signal.SIGINT)\n while 1: pass\nexcept KeyboardInterrupt: spark.range(1).count()", 0),
    ],
)
@pytest.mark.long
def test_nothing_outlives_a_script(weir: Weir, ending: str, code: int) -> None:
    script = "import os, signal\nprint('server', server := signal.getsignal(signal.SIGTERM).__self__.process.pid)\n"
    write(weir.folder, {"job.py": SESSION + script + ending})
    weir.env["TMPDIR"] = str(weir.folder)
    with weir.start("run", "job.py") as process:
        server = process.find(r"server (\d+)\n")
        assert process.popen.wait(PATIENCE) == code
    eventually("the end of the server", lambda: not os.path.exists(f"/proc/{server}/exe"))
    assert not list(weir.folder.glob("weir-pyspark-*"))


SETTINGS = """print(*spark.sql("select 'hour', hour(timestamp_seconds(0)), cast('a' as int)").first())"""
DAGS = {
    "dag.yaml": "dag: d\ntasks:\n  a:\n    shell: weir run job.py\n",
    "dag.py": """
        import os
        from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator
        from airflow.sdk import DAG
        with DAG("d"):
            SparkSubmitOperator(task_id="a", application=os.environ["WEIR_DAG_FOLDER"] + "/job.py")
    """,
}


@pytest.mark.parametrize("file", DAGS)
@pytest.mark.long
def test_task_has_the_settings_of_its_project(weir: Weir, file: str) -> None:
    project = "project: shop\ndialect: spark\nansi: false\ntime_zone: Asia/Tokyo\n"
    write(weir.folder, {"dags/" + file: DAGS[file], "dags/job.py": SESSION + SETTINGS, "weir.yaml": project})
    weir.env |= {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "AIRFLOW_CONN_SPARK_DEFAULT": "spark://weir"}
    assert "hour 9 None" in weir.run("test", "dags/" + file)


def test_stored_settings_of_a_task(weir: Weir) -> None:
    frozen = "requirements=six%0A&spark.sql.ansi.enabled=false&spark.sql.session.timeZone=Asia%2FTokyo"
    weir.env |= {"WEIR_TASK": "a", "WEIR_PYSPARK": frozen}
    assert run(weir, SETTINGS) == "hour 9 None\n"


def test_command_of_spark_submit(weir: Weir) -> None:
    write(weir.folder, {"bin/spark-submit": '#!/bin/sh\necho "$@" >&2\nexit 4'})
    weir.env["SPARK_HOME"] = str(weir.folder)
    assert "needs Spark" in run(weir, "", "--engine=spark", fails=True)
    (weir.folder / "bin/spark-submit").chmod(0o700)
    words = run(weir, "", "--engine=spark", "--master=yarn", "--", "-x", fails=True)
    assert "--conf spark.hadoop.hive.metastore.uris=thrift://127.0.0.1:" in words
    assert "--conf spark.master=yarn" in words and "job.py -x\n" in words
    assert "needs a metastore" in run(weir, "", "--engine=spark", "--deploy-mode=cluster", fails=True)


@pytest.mark.long
def test_real_spark_has_the_same_tables(weir: Weir) -> None:
    home = ROOT / ".real/spark"
    defaults = f"""
        spark.driver.extraClassPath {home}/jars/*
        spark.sql.extensions io.delta.sql.DeltaSparkSessionExtension
        spark.sql.catalog.spark_catalog org.apache.spark.sql.delta.catalog.DeltaCatalog
        spark.databricks.delta.snapshotPartitions 1
        spark.ui.enabled false
    """
    write(weir.folder, {"spark-defaults.conf": defaults})
    weir.env |= {"SPARK_CONF_DIR": str(weir.folder), "SPARK_LOCAL_IP": "127.0.0.1"}
    weir.env["PATH"] = f"{home}/venv/bin:{weir.env['PATH']}"
    weir.run("sql", "create table shop.numbers as select 1 as n")
    script = "spark.table('shop.numbers').write.format('delta').mode('append').saveAsTable('shop.numbers')"
    for engine in ("weir", "spark", "weir"):
        run(weir, script, "--engine", engine)
    assert weir.run("sql", "select count(*) as n from shop.numbers", "-o", "csv").split() == ["n", "8"]


@pytest.mark.long
def test_installs_the_client(weir: Weir) -> None:
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", weir.folder / "own"], check=True)
    write(next(weir.folder.glob("own/lib/*/site-packages")), {"mine.py": "N = 2", "pyspark.py": "1 / 0"})
    write(weir.folder, {"weir.yaml": "project: shop\n", "requirements.txt": "pyspark==3.5.1\niniconfig\n"})
    weir.env |= {"WEIR_PYTHON_INTERPRETER": "", "WEIR_PYTHON_CACHE": str(weir.folder / "cache")}
    script = "import delta, iniconfig, mine\nprint(spark.range(mine.N).count())"
    assert run(weir, script, "--python", "own/bin/python") == "2\n"
    assert not list(weir.folder.glob("cache/**/*.jar"))


def test_only_samples_with_a_seed_warn(weir: Weir) -> None:
    script = """
        import warnings
        warnings.filterwarnings("error", ".*a seed")
        spark.range(9).sample(True, 0.5).randomSplit([1, 2], seed=7)
    """
    assert "randomSplit: a seed chooses other rows" in run(weir, script, fails=True)


def test_assertions_of_pyspark_testing(weir: Weir) -> None:
    script = """
        from pyspark.testing import assertDataFrameEqual, assertSchemaEqual
        frame = spark.range(3)
        assertDataFrameEqual(frame, frame.orderBy(frame.id.desc()))
        assertSchemaEqual(frame.schema, frame.limit(1).schema)
        print("equal")
        assertDataFrameEqual(frame, frame.limit(1))
    """
    assert "DIFFERENT_ROWS" in run(weir, script, fails=True)
    assert run(weir, script.replace("frame, frame.limit(1))", "frame, frame.collect())")) == "equal\n"
