// Package dbt reads the manifest of a dbt project, and writes its models as the SQL that a project has anyway.
// docs/guides/migrate.md is the manual.
//
// A materialized view becomes the text of an SQL job. Each other model, snapshot and test becomes the task of a DAG
// that is only checked and traced, because dbt runs them. No Jinja is rendered here.
//
// Concurrency: a Manifest does not change after Parse. Durability: a revision of a project stores a Manifest as JSON,
// with the field names of dbt's own.
package dbt
