// Package pipeline rewrites the SQL of Databricks pipelines to the statements that any SQL job has.
// docs/reference/streaming-sql/pipelines.md is the manual.
//
// Read resolves the parameters and names of one file. DeclareSources turns read_files and its like into declared
// tables. Order puts definitions before their readers. Link gives each file of a project the statements that it needs
// from the others. The stored definition of a view has the rewritten statements, so nothing else knows these forms.
//
// Concurrency: calls share nothing. Durability: none, and the package does no I/O. The names, the metadata columns and
// the comments of the declared tables are stored in plans and definitions: see docs/internals/format/view.md.
//
// # Forms of a pipeline
//
//   - A list of columns with types: Matched by name if the query has the same names, and otherwise by position.
//     GENERATED ALWAYS AS (..) needs matching names.
//   - The default schema: The parameter pipelines.schema. It applies to all files that have only views without a
//     schedule.
//   - delta.PATH: The Delta table at that path. A project lists it under external.
//   - Notebook cells: -- COMMAND ---------- ends a statement. Cells with magic commands are skipped, with a warning if
//     they hold code.
//   - CLUSTER BY, keys, properties such as delta.autoOptimize.*, SET pipelines.*, SET spark.databricks.*: Ignored with
//     a warning.
//   - IDENTITY, MASK, ROW FILTER, LOCATION, current_user(): Refused.
//
// # Options of read_files
//
// A pattern matches files and folders, and a folder includes its subfolders. End the path of a folder with a slash if
// its name has a dot. dbfs:/x means /dbfs/x, but dbfs:/Volumes is /Volumes.
//
//   - format: json, csv, parquet, avro or text. By default, the extensions of the files name it.
//   - schema: The columns, in place of inference. With a header, they are matched by name.
//   - inferColumnTypes, inferSchema: With false, the default of cloud_files, all columns of CSV and JSON are strings.
//   - header, sep, delimiter, encoding: The form of the text. A header is expected, except by csv.PATH and by
//     cloud_files with a schema.
//   - schemaHints, quote, escape, nullValue, skipRows, pathGlobFilter, fileNamePattern: As in Databricks.
//   - dateFormat, timestampFormat: ISO patterns and, for CSV, numeric ones such as dd/MM/yyyy HH:mm. Only the order of
//     the day and the month is enforced.
//   - partitionColumns: The columns from folders such as day=2026-03-01. They are inferred, except with
//     recursiveFileLookup or for text without a schema.
//   - rescuedDataColumn, schemaEvolutionMode: The first names the column _rescued_data. The mode none removes it, and
//     rescue adds it to a schema.
//   - watch: How often to look for new files, 10s by default. Only Weir has it.
package pipeline
