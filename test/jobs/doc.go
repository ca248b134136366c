// Package jobs tests whole jobs and projects. Its tests link the engine, all connectors and DuckDB, which is slow, so
// they share one test binary. The name of a file begins with its subject:
//
//	sql, cookbook  the statements of SQL jobs with Weir's own connectors, and the Flink SQL Cookbook
//	views          materialized views under kills, against DuckDB and outside readers, with Nexmark and TPC-H
//	formats        Avro, Protobuf, JSON Schema, Debezium, and tables that get their columns from the records
//	python         Python functions in SQL jobs, flows and batch SQL
//	examples       examples/flows, examples/sql, examples/feed and examples/medallion
//	projects       the commands for projects, with the built weir
//	airflow        the states of tasks and runs against those of real Airflow, on seeded random DAGs
//
// For the last subject, testdata/generate.py writes the DAG files, and testdata/oracle.py runs them in Airflow. A quick
// test replays a recording of that against the scheduler's state machine. The part airflow-states makes the recording
// again (-rewrite saves it), and runs the same files in a cluster.
//
// Concurrency and durability: none; the package has only tests.
package jobs
