"""Where the names of Airflow 2 are now. All paths leave out the leading "airflow."."""

OPERATORS = "providers.standard.operators."
SENSORS = "providers.standard.sensors."
SQL = "providers.common.sql."
AWS = "providers.amazon.aws."
GOOGLE = "providers.google.cloud."
KUBERNETES = "providers.cncf.kubernetes."
SPARK = "providers.apache.spark."

# Old modules, and the module that has their names.
MOVED = {
    "assets": "sdk.definitions.asset",
    "contrib.hooks.fs_hook": "providers.standard.hooks.filesystem",
    "contrib.hooks.ftp_hook": "providers.ftp.hooks.ftp",
    "contrib.hooks.sftp_hook": "providers.sftp.hooks.sftp",
    "contrib.hooks.snowflake_hook": "providers.snowflake.hooks.snowflake",
    "contrib.hooks.ssh_hook": "providers.ssh.hooks.ssh",
    "contrib.operators.databricks_operator": "providers.databricks.operators.databricks",
    "contrib.operators.emr_add_steps_operator": AWS + "operators.emr",
    "contrib.operators.emr_create_job_flow_operator": AWS + "operators.emr",
    "contrib.operators.emr_terminate_job_flow_operator": AWS + "operators.emr",
    "contrib.operators.kubernetes_pod_operator": KUBERNETES + "operators.pod",
    "contrib.operators.sftp_operator": "providers.sftp.operators.sftp",
    "contrib.operators.slack_webhook_operator": "providers.slack.operators.slack_webhook",
    "contrib.operators.snowflake_operator": "providers.snowflake.operators.snowflake",
    "contrib.operators.spark_jdbc_operator": SPARK + "operators.spark_jdbc",
    "contrib.operators.spark_sql_operator": SPARK + "operators.spark_sql",
    "contrib.operators.spark_submit_operator": SPARK + "operators.spark_submit",
    "contrib.operators.ssh_operator": "providers.ssh.operators.ssh",
    "contrib.sensors.bash_sensor": SENSORS + "bash",
    "contrib.sensors.emr_job_flow_sensor": AWS + "sensors.emr",
    "contrib.sensors.emr_step_sensor": AWS + "sensors.emr",
    "contrib.sensors.file_sensor": SENSORS + "filesystem",
    "contrib.sensors.python_sensor": SENSORS + "python",
    "contrib.sensors.sftp_sensor": "providers.sftp.sensors.sftp",
    "datasets": "sdk.definitions.asset",
    "datasets.metadata": "sdk.definitions.asset.metadata",
    "hooks.S3_hook": AWS + "hooks.s3",
    "hooks.base_hook": "sdk.bases.hook",
    "hooks.dbapi": SQL + "hooks.sql",
    "hooks.dbapi_hook": SQL + "hooks.sql",
    "hooks.hive_hooks": "providers.apache.hive.hooks.hive",
    "hooks.http_hook": "providers.http.hooks.http",
    "hooks.jdbc_hook": "providers.jdbc.hooks.jdbc",
    "hooks.mssql_hook": "providers.microsoft.mssql.hooks.mssql",
    "hooks.mysql_hook": "providers.mysql.hooks.mysql",
    "hooks.oracle_hook": "providers.oracle.hooks.oracle",
    "hooks.postgres_hook": "providers.postgres.hooks.postgres",
    "hooks.sqlite_hook": "providers.sqlite.hooks.sqlite",
    "kubernetes.secret": KUBERNETES + "secret",
    "macros": "sdk.execution_time.macros",
    "notifications.basenotifier": "sdk.bases.notifier",
    "operators.bash_operator": OPERATORS + "bash",
    "operators.branch_operator": OPERATORS + "branch",
    "operators.dagrun_operator": OPERATORS + "trigger_dagrun",
    "operators.docker_operator": "providers.docker.operators.docker",
    "operators.dummy": OPERATORS + "empty",
    "operators.dummy_operator": OPERATORS + "empty",
    "operators.email_operator": "providers.smtp.operators.smtp",
    "operators.hive_operator": "providers.apache.hive.operators.hive",
    "operators.http_operator": "providers.http.operators.http",
    "operators.jdbc_operator": "providers.jdbc.operators.jdbc",
    "operators.latest_only_operator": OPERATORS + "latest_only",
    "operators.mssql_operator": "providers.microsoft.mssql.operators.mssql",
    "operators.mysql_operator": "providers.mysql.operators.mysql",
    "operators.oracle_operator": "providers.oracle.operators.oracle",
    "operators.postgres_operator": "providers.postgres.operators.postgres",
    "operators.python_operator": OPERATORS + "python",
    "operators.slack_operator": "providers.slack.operators.slack",
    "operators.sql": SQL + "operators.sql",
    "operators.sqlite_operator": "providers.sqlite.operators.sqlite",
    "providers.slack.notifications.slack_notifier": "providers.slack.notifications.slack",
    "sensors.base_sensor_operator": "sdk.bases.sensor",
    "sensors.date_time_sensor": SENSORS + "date_time",
    "sensors.external_task_sensor": SENSORS + "external_task",
    "sensors.http_sensor": "providers.http.sensors.http",
    "sensors.s3_key_sensor": AWS + "sensors.s3",
    "sensors.sql": SQL + "sensors.sql",
    "sensors.sql_sensor": SQL + "sensors.sql",
    "sensors.time_delta_sensor": SENSORS + "time_delta",
    "triggers.external_task": "providers.standard.triggers.external_task",
    "triggers.file": "providers.standard.triggers.file",
    "triggers.temporal": "providers.standard.triggers.temporal",
    "utils.log.secrets_masker": "sdk.log",
    "utils.weekday": "providers.standard.utils.weekday",
    AWS + "sensors.s3_key": AWS + "sensors.s3",
    KUBERNETES + "operators.kubernetes_pod": KUBERNETES + "operators.pod",
}

# Single names by their old module. A path that starts with a dot is in this package.
RENAMED = {
    "datasets": {"DatasetAlias": "sdk.AssetAlias", "DatasetAll": "sdk.AssetAll", "DatasetAny": "sdk.AssetAny"},
    "models": {"XComArg": "sdk.XComArg"},
    "models.dag": {"DAG": "sdk.DAG", "dag": "sdk.dag"},
    "operators.dummy": {"DummyOperator": OPERATORS + "empty.EmptyOperator"},
    "operators.dummy_operator": {"DummyOperator": OPERATORS + "empty.EmptyOperator"},
    "operators.python": {"task": "sdk.task"},
    "providers.http.operators.http": {"SimpleHttpOperator": "providers.http.operators.http.HttpOperator"},
    "providers.jdbc.operators.jdbc": {"JdbcOperator": ".sql.JdbcOperator"},
    "providers.microsoft.mssql.operators.mssql": {"MsSqlOperator": ".sql.MsSqlOperator"},
    "providers.mysql.operators.mysql": {"MySqlOperator": ".sql.MySqlOperator"},
    "providers.oracle.operators.oracle": {"OracleOperator": ".sql.OracleOperator"},
    "providers.postgres.operators.postgres": {"PostgresOperator": ".sql.PostgresOperator"},
    "providers.snowflake.operators.snowflake": {"SnowflakeOperator": ".sql.SnowflakeOperator"},
    "providers.sqlite.operators.sqlite": {"SqliteOperator": ".sql.SqliteOperator"},
    "timetables.datasets": {"DatasetOrTimeSchedule": ".functions.dataset_or_time_schedule"},
    "utils.context": {"Context": "sdk.Context"},
    "utils.dates": {"days_ago": ".functions.days_ago"},
    "utils.decorators": {"apply_defaults": ".functions.apply_defaults"},
    "utils.edgemodifier": {"EdgeModifier": "sdk.EdgeModifier"},
    "utils.helpers": {"chain": "sdk.chain", "cross_downstream": "sdk.cross_downstream"},
    "utils.timezone": {
        name: "_shared.timezones.timezone." + name for name in ("is_localized", "is_naive", "make_aware", "make_naive")
    },
    SQL + "hooks.sql": {name: SQL + "hooks.handlers." + name for name in ("fetch_all_handler", "fetch_one_handler")},
    "contrib.hooks.gcs_hook": {"GoogleCloudStorageHook": GOOGLE + "hooks.gcs.GCSHook"},
}

# Modules without a successor, and what to do instead.
REMOVED = dict.fromkeys(
    ("operators.subdag", "operators.subdag_operator"), "Airflow 3 has no SubDagOperator: use a TaskGroup"
)
