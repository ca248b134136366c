// Package lineage finds out which datasets and columns jobs and tasks read and write, and follows them through a
// project.
//
// A column comes from the columns that its values are computed from. Those that only choose, join or group rows do not
// count, but their datasets are inputs. The column [AnyColumn] stands for columns whose names are not known.
//
// Concurrency: the package does no I/O, and calls share nothing.
//
// # The origins that are known for the columns of each writer
//
//   - An SQL job or a flow: All. Each result of a flow's script comes from all of its input columns.
//   - A sql task, a view with a schedule: All, if the project knows the tables' columns. Otherwise an INSERT needs a
//     list of columns or BY NAME.
//   - A Go job, a mirror, a dead-letter queue: Only the input datasets.
//   - A PySpark script: Those in tables, as a [Script] has seen them while it ran.
//   - A shell, http or Airflow task: None.
//
// A statement that Weir cannot follow, such as DuckDB's PIVOT ... ON, gets a warning. Table functions other than
// read_kafka and table_changes are not datasets.
package lineage
