// Package csvcodec reads and writes Go structs and rows of columns as lines of comma-separated values. Package
// textfile finds the dialect and the header of a file.
//
// Concurrency: codecs are safe for concurrent use. A Reader belongs to one goroutine.
//
// Durability: none.
//
// # Defaults of each dialect
//
// The dialects of Spark and Flink, and the http source, assume commas and decimal points unless the file contradicts
// that. So set decimal together with sep ';'. The http source always expects a header.
//
//   - Header. Flows, weir table, read_files: Detected in flows, and otherwise expected. COPY INTO, USING csv: With the
//     option header. filesystem, Kafka: In a file, if it names all columns and is not a valid row.
//   - Columns are matched. Flows, weir table, read_files: By name. COPY INTO, USING csv: By name in COPY INTO with a
//     header, and otherwise by position. filesystem, Kafka: By name with a header.
//   - A null string. Flows, weir table, read_files: An empty cell, or \N. COPY INTO, USING csv: An empty cell or
//     nullValue. "" too, without that option. filesystem, Kafka: null-literal.
//   - A quote within quotes. Flows, weir table, read_files: "". COPY INTO, USING csv: "" or \". filesystem, Kafka: "".
//   - A space after each separator. Flows, weir table, read_files: Is removed. COPY INTO, USING csv: Is text.
//     filesystem, Kafka: Is text.
//   - A line of only separators. Flows, weir table, read_files: Is skipped. COPY INTO, USING csv: Is a row. filesystem,
//     Kafka: Is a row.
//   - A repeated header. Flows, weir table, read_files: Is skipped. COPY INTO, USING csv: Is skipped unless it is a
//     valid row. filesystem, Kafka: Is skipped.
//   - A short line. Flows, weir table, read_files: Ends with nulls. COPY INTO, USING csv: Needs a header, and fails
//     with mode 'FAILFAST'. filesystem, Kafka: Needs a header or ignore-parse-errors.
//   - Too many decimal places. Flows, weir table, read_files: Fail, but read_files rounds them. COPY INTO, USING csv:
//     Are rounded. filesystem, Kafka: Fail.
//   - 1.23457E+12 for an integer. Flows, weir table, read_files: Fails. COPY INTO, USING csv: Is read. filesystem,
//     Kafka: Is read.
package csvcodec
