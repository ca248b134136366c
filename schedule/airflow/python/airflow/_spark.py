"""SparkSubmitOperator, for the modes in which the exit code of spark-submit is the application's result."""
from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence
from typing import Any

from ._context import AirflowException, AirflowFailException, AirflowNotFoundException, Connection
from ._dag import BaseOperator

BINARIES = ("spark-submit", "spark2-submit", "spark3-submit")


class SparkSubmitOperator(BaseOperator):
    template_fields: Sequence[str] = (
        "application", "application_args", "conf", "driver_class_path", "env_vars", "exclude_packages", "files", "jars",
        "keytab", "name", "packages", "principal", "properties_file", "proxy_user", "py_files",
    )

    def __init__(
        self, *, application: str = "", application_args: Sequence[Any] | None = None, conn_id: str = "spark_default",
        name: str = "arrow-spark", java_class: str = "", conf: dict[str, Any] | None = None, properties_file: str = "",
        env_vars: dict[str, Any] | None = None, files: str = "", py_files: str = "", archives: str = "", jars: str = "",
        driver_class_path: str = "", packages: str = "", exclude_packages: str = "", repositories: str = "",
        num_executors: int = 0, total_executor_cores: int = 0, executor_cores: int = 0, executor_memory: str = "",
        driver_memory: str = "", keytab: str = "", principal: str = "", proxy_user: str = "", yarn_queue: str = "",
        deploy_mode: str = "", spark_binary: str = "", verbose: bool = False, **kwargs: Any,
    ) -> None:
        super().__init__(**kwargs)
        self.application, self.application_args, self.java_class = application, application_args or [], java_class
        self.conn_id, self.name, self.spark_binary, self.verbose = conn_id, name, spark_binary, verbose
        self.conf, self.properties_file, self.env_vars = conf or {}, properties_file, env_vars or {}
        self.files, self.py_files, self.archives, self.jars = files, py_files, archives, jars
        self.packages, self.exclude_packages, self.repositories = packages, exclude_packages, repositories
        self.num_executors, self.total_executor_cores = num_executors, total_executor_cores
        self.executor_cores, self.executor_memory = executor_cores, executor_memory
        self.driver_class_path, self.driver_memory = driver_class_path, driver_memory
        self.keytab, self.principal, self.proxy_user = keytab, principal, proxy_user
        self.yarn_queue, self.deploy_mode = yarn_queue, deploy_mode

    def connections(self) -> list[str]:
        return [self.conn_id]

    def cluster(self) -> tuple[str, dict[str, Any]]:
        """Returns the master URL and the connection's extras."""
        try:
            conn = Connection.get(self.conn_id)
        except AirflowNotFoundException:
            self.log.warning("there is no connection %s, so the master is yarn, as in Airflow", self.conn_id)
            return "yarn", {}
        for key, cure in (("spark-home", "put spark-submit on the PATH"), ("keytab", "give keytab= to the operator")):
            if conn.extra_dejson.get(key):
                raise AirflowFailException(f"connection {self.conn_id}: the extra {key} is not supported: {cure}")
        host = conn.host or ""
        is_master = conn.conn_type == "spark" and host and (not conn.port or "://" in host)
        scheme = "" if is_master else conn.conn_type + "://"
        return scheme + host + (f":{conn.port}" if conn.port else ""), conn.extra_dejson

    def command(self) -> list[str]:
        master, extra = self.cluster()
        mode = self.deploy_mode or extra.get("deploy-mode")
        waits = master == "weir" or master.startswith("yarn")
        if (mode or self.conf.get("spark.submit.deployMode")) == "cluster" and not waits:
            raise AirflowFailException(
                f"in cluster mode on {master}, spark-submit does not report whether the application succeeded: "
                "use deploy_mode='client'")
        binary = self.spark_binary or extra.get("spark-binary", BINARIES[0])
        if not self.spark_binary and binary not in BINARIES:
            raise AirflowFailException(f"connection {self.conn_id}: spark-binary must be one of {', '.join(BINARIES)}")
        conf = dict(self.conf)
        for kind, prefix in (("yarn", "spark.yarn.appMasterEnv."), ("k8s", "spark.kubernetes.driverEnv.")):
            if master.startswith(kind):
                conf.update({prefix + name: value for name, value in self.env_vars.items()})
        if master.startswith("k8s") and extra.get("namespace"):
            conf.setdefault("spark.kubernetes.namespace", extra["namespace"])
        options = [
            ("master", master), *(("conf", f"{key}={value}") for key, value in conf.items()),
            ("properties-file", self.properties_file), ("files", self.files), ("py-files", self.py_files),
            ("archives", self.archives), ("driver-class-path", self.driver_class_path), ("jars", self.jars),
            ("packages", self.packages), ("exclude-packages", self.exclude_packages),
            ("repositories", self.repositories), ("num-executors", self.num_executors),
            ("total-executor-cores", self.total_executor_cores), ("executor-cores", self.executor_cores),
            ("executor-memory", self.executor_memory), ("driver-memory", self.driver_memory), ("keytab", self.keytab),
            ("principal", self.principal or extra.get("principal")), ("proxy-user", self.proxy_user),
            ("name", self.name), ("class", self.java_class), ("verbose", bool(self.verbose)),
            ("queue", self.yarn_queue or extra.get("queue")), ("deploy-mode", mode),
        ]
        words = [binary]
        for option, value in options:
            if value:
                words += ["--" + option] if value is True else ["--" + option, str(value)]
        if master == "weir":
            words = ["weir", "run", "--engine=weir", *words[1:], "--"]
        return [*words, self.application, *map(str, self.application_args)]

    def execute(self, context: Any) -> None:
        command = self.command()
        self.log.info("running %s with %s", self.application, command[0])  # the options may contain passwords
        env = {**os.environ, **{name: str(value) for name, value in self.env_vars.items()}}
        try:
            code = subprocess.run(command, env=env, check=False).returncode
        except FileNotFoundError:
            raise AirflowException(f"{command[0]} was not found: put it on the PATH of each task manager") from None
        if code:
            raise AirflowException(f"{command[0]} ended with exit code {code}")
