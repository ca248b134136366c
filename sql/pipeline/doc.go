// Package pipeline rewrites the SQL of Databricks pipelines to the statements that any SQL job has.
// docs/reference/streaming-sql/pipelines.md is the manual.
//
// Read resolves the parameters and names of one file. DeclareSources turns read_files and its like into declared
// tables. Order puts definitions before their readers. Link gives each file of a project the statements that it needs
// from the others. The stored definition of a view has the rewritten statements, so nothing else knows these forms.
//
// Concurrency: calls share nothing. Durability: none, and the package does no I/O. The names, the metadata columns and
// the comments of the declared tables are stored in plans and definitions: see docs/internals/format/view.md.
package pipeline
