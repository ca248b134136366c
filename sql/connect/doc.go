// Package connect serves package sql to the clients of Spark Connect, such as pyspark-client.
//
// It has no evaluator, functions or type rules. Package frames turns a plan into a syntax tree, which is printed and
// runs as a statement in Spark's dialect. So grants, the query history and the audit log apply as to any statement.
//
//	server.go, sessions.go  logins, and the life of sessions
//	operation.go            executions, which outlast the calls that read them
//	dispatch.go             which file handles a relation or a command
//	request.go              what those files use to run SQL
//
// Concurrency: each call and each execution has a goroutine. They take turns at a session's engine, in session.do.
// Durability: that of package sql. Sessions end with the process.
//
// # DataFrames that differ from those of Spark
//
//   - monotonically_increasing_id: It counts from 0. After a join or an aggregation, it numbers the rows in the order
//     of their values, alike in each action.
//   - freqItems, nearestByJoin: They are exact.
//   - other.name: It must come from a DataFrame that this one was made of. Otherwise, write col("name").
//   - fillna, dropna, replace, agg: With dictionaries and empty subsets, they follow spark-submit under weir run, and
//     Spark Connect in other clients.
//   - corr, describe, summary: The last digits of a double may differ. A percentile of decimals keeps its trailing
//     zeros.
//   - Names without an alias: They may differ for withField, an empty isin, a window's frame, an inner alias, and a
//     cast in groupBy.
//
// As in Spark, show() and the readers of CSV and JSON use the time zone of the action. Unlike in Spark, so does
// timestampAsOf, while current_timezone() returns the zone of its step. A subquery in the text of expr or filter looks
// up temporary views in each action. SQL functions and variables are also looked up in each action, with a warning if
// the script has changed one since it defined the DataFrame.
//
// rand(), uuid() and the other random functions give the same values in each action on one DataFrame, with any client.
// Where a seed cannot ensure that, as in a spark.sql with a join, a sort, TABLESAMPLE or a random filter, the first
// action stores all rows in --temp. They are computed again, with new values, when a Delta table that the query names
// has a new version, or when the session writes to their source. Random functions in an SQL function, or in a stored
// view that another stored view reads, give new values in each action.
//
// # UDFs
//
//   - Restarts: A changed UDF applies to new rows. In the condition of a join of streams, or after a complete
//     aggregation, start() can refuse even a moved UDF.
//   - Processes: The variables of a function last from one action to the next. There is no TaskContext.
//   - No rows: An aggregate without keys is called and gives one row. mapInPandas is not called.
//   - Types: All fields of a result are nullable. In f(g(x)), the result of g is converted to its declared type.
//
// # Files
//
// A DataFrame keeps the files that it found first, until one of them is deleted or a temporary view is refreshed. In a
// folder that a stream of Spark's wrote, it reads the files that _spark_metadata lists.
//
// Schema inference, partition discovery and _corrupt_record follow Spark, except in these points:
//
//   - A record is malformed if any of its columns is, also one that the query does not select.
//   - Text is decoded to --temp when its columns are first needed, so FAILFAST may fail before an action.
//   - A CSV column with times of day, or with dates and bare years, is inferred as a string. 5. is a double.
//   - A partition column of nulls is a string, and one of times with fractions is a timestamp.
//   - Files without records need a declared schema.
//   - input_file_name() and _metadata work on a DataFrame of files, before an aggregate, a union or a cache. Delta
//     tables and spark.sql do not have them.
//
// # Tables
//
//   - merge: It runs again after a conflict with another writer. A clause with an empty set is refused.
//   - history: Merges have no numSourceRows or times. The first write to a path is a CREATE TABLE AS SELECT.
//   - optimize: The metrics have only the numbers and sizes of the files.
//   - upgradeTableProtocol: A table gets writer version 7 only with a feature that needs it.
//   - dropFeatureSupport: Refused.
//
// A filter skips the files of a Delta table, also above views, joins, grouping keys and renamed columns. It does not
// pass a limit, a window function, a union or WITH, and skips no files of an earlier version. explain() shows the
// counts.
//
// Names are those of the lake's catalog, so they outlast the script.
//
// As in Spark, a relative location is in the working folder for Delta, and in the database's folder for other formats.
// A shared server accepts only a Delta table's default location, such as LAKE/gold/revenue.
//
// A script's DROP leaves the files of a table that has a LOCATION, or that a script created by its path. A folder such
// as LAKE/gold/revenue then still appears as a table, with a warning, and the script cannot rename it. weir sql drops
// it.
//
//   - saveAsTable: An existing table keeps its format and location. To change them, drop it.
//   - writeTo, CREATE TABLE: The default format is Delta. Iceberg and transforms such as days are refused.
//   - CREATE DATABASE: LOCATION and COMMENT only give a warning.
//   - catalog.listFunctions: Functions have no description or class.
//
// # Temporary views
//
// spark.sql checks a query at once, and runs any other statement at once. SET and RESET change spark.conf. ${key}
// stands for a setting, and is an error if that is not set. Transactions are refused.
//
// The result of spark.sql keeps the temporary views that it reads, even if they are replaced or dropped later. So does
// a view of a DataFrame. spark.table looks up its table or view when it is called, or with the plain client when the
// DataFrame is first used. A view keeps its time zone and ANSI mode. A global temporary view ends with its session.
//
// # The time of a batch
//
// current_timestamp(), current_date() and the like have one value in a batch. Rows wait for the end of their batch to
// get it, so none has arrived later. A batch of more than 16 MiB gets its time when it has grown that large. In the
// condition of a join, these functions read the clock for each row. In the mode complete, only a column that depends on
// nothing but the time is computed for each batch: add it with the last withColumn.
//
// # Batches that wait for foreachBatch
//
// Waiting batches are never vacuumed. While a second batch waits, new rows gather in one larger batch. After 30 seconds
// of that, the job is suspended until the function has caught up.
//
//   - There are no empty batches, and a batch's DataFrame lasts only until the function returns.
//   - The functions of one session share its temporary views, and run one at a time.
//   - A repeated batch is not computed again by a changed query. So the stream's columns are fixed for its location,
//     except that you can add some at the end outside complete mode. Those are null in waiting batches.
//
// # Late rows
//
// Windows, deduplications, and joins with a time range or a window drop late rows. Weir keeps more rows than Spark
// here:
//
//   - A limit such as maxFilesPerTrigger does not let the watermark move within a backlog.
//   - In the mode update, a group by the event time itself keeps its state and drops no row.
//   - In the mode append, such a group keeps a row whose time equals the watermark.
//   - An outer join emits the rows without an event time.
//
// # Sessions
//
// A session runs one action at a time, and --connections bounds the number of sessions. A result waits in --temp until
// the client has read it.
//
//   - The connection breaks briefly: The client continues where it was. No write is repeated.
//   - No connection for 15 seconds: Running actions and streams stop.
//   - No connection for 30 minutes, or the server restarts: Calls fail with SESSION_CHANGED. Create a new session.
//   - The user loses a grant: A session with temporary views or local rows must be created again.
//
// The client closes its connection after 30 minutes without a call. To keep a stream running, wait for it with
// awaitTermination().
//
// createDataFrame takes up to 120 MiB, and its rows stay in --temp. addArtifact and cloneSession are refused.
package connect
