// Package external gives DuckDB the rows that are not in a version of a Delta table. A Reader serves files, Hive
// tables and change feeds, runs the statements on Hive tables, and writes their files. A Loader serves topics and
// tables with a connector.
//
// Concurrency: each value belongs to the goroutine of its session. Durability: copies of rows are temporary. Changes
// to Hive tables are in the catalog when their statement ends. A write adds its files before it deletes the old ones,
// so a crash may leave both.
//
// # Options of readers
//
//   - Parquet: Columns are matched by name. A column that a file lacks is null.
//   - Spark's USING CSV: sep or delimiter, quote, escape, nullValue, encoding and header.
//   - Spark's USING JSON: encoding. Fields are matched by name.
//   - Hive's TEXTFILE: field.delim, serialization.null.format and skip.header.line.count.
//   - Hive's OpenCSVSerde, which is Trino's CSV: separatorChar, quoteChar, escapeChar and skip.header.line.count.
//
// CSV also accepts multiLine and inferSchema. Other formats and most other parsing options are refused. CSV columns are
// read by position, and cannot be nested or binary. Files with different headers are refused. A value that does not fit
// fails the query, where Spark would read null. A CSV or JSON table on a disk outside the lake needs --allow, and a
// folder of another database needs select there.
//
// # Options of writers
//
//   - Parquet. Options of tables and folders: compression: snappy, zstd or none.
//   - CSV. Options of tables and folders: header, sep, quote, escape, nullValue, quoteAll, ignoreLeadingWhiteSpace
//     false, ignoreTrailingWhiteSpace false. Options only of folders: emptyValue, escapeQuotes.
//   - JSON. Options of tables and folders: ignoreNullFields.
//   - CSV and JSON. Options of tables and folders: compression: none or gzip. Options only of folders: dateFormat,
//     timestampFormat, timestampNTZFormat, timeZone, lineSep.
//
// Text is UTF-8, with Spark's defaults:
//
//   - Timestamps are in the session's time zone, and are cut to milliseconds.
//   - CSV trims the spaces around a string. It writes an empty string as "", which is read as null unless nullValue is
//     set. It has no nested or binary columns.
//   - CSV writes a quote as \". Most other tools expect escape '"'. Spark needs multiLine to read line breaks.
//   - JSON leaves out the fields that are null.
package external
