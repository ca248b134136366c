// Package dialect gives expressions their meaning, and has the catalog of all built-in functions.
//
// The binder gets syntax trees whose names are resolved to the columns of a schema, checks their types, and returns
// expressions of package expr. Casts, result types, the mode and the time zone are explicit in those, so nothing after
// the binder needs to know the Scope. Errors are a *syntax.Error.
//
// A Dialect is a row of named rules (rules.go). A function is one entry of the catalog (catalog.go), in the file of its
// family, such as text.go or arrays.go. The entry yields its binding, its kernel, its nullability, its column name, its
// spelling in DuckDB and its row in docs/reference/functions.md.
//
// Concurrency: everything is immutable and safe for concurrent use. The catalog is built when it is first needed.
//
// Durability: the package does no I/O. Stored plans have the names of dialects and kernels, so each name keeps its
// meaning. The tree of an expression identifies the state of a job, so another tree rebuilds a view at its next change.
//
// # What the dialect spark refuses
//
//   - The types TIME, GEOMETRY and GEOGRAPHY, collations, maps with nested keys, and structs with two equal names.
//   - An interval of both months and days, except in time ± make_interval(..) and as the step of sequence.
//   - The missing functions, such as those of sketches.
//   - ${name} in a batch query, also in a string. Use parameters. After SET spark.sql.variable.substitute = false it is
//     text.
//   - TABLESAMPLE with a seed or BUCKET, and a random value in a lambda or before BETWEEN or IN.
//   - A seed for rand, uuid and the like in a job, and wherever no window function may stand.
//   - A window function within another, a map in GROUP BY, and an alias for a join in parentheses.
//   - A key of GROUP BY that the SELECT list writes in another form, such as b + a for a + b.
//   - A lambda variable as the argument of an SQL function.
//   - Pipe syntax (|>) and TRANSFORM .. USING.
//
// # Differences from Spark
//
//   - approx_count_distinct, percentile_approx. Weir: exact. Spark: an estimate for many rows.
//   - logarithms, powers, trigonometry, sums of doubles, statistics. Weir: may differ in the last digits.
//   - JSON's null as an element, a field, or a column's value in CASE or in the input of a job. Weir: NULL. Spark: a
//     value that is not NULL.
//   - a number in a result of type VARIANT. Weir: is shown as it is stored: 2.50. Spark: 2.5.
//   - (?i) with a class of non-ASCII letters. Weir: ignores their case. Spark: needs (?iu) for that.
//   - array(1, 2)[i] where i is null. Weir: NULL. Spark: can be 0.
//   - sum(DISTINCT s) FILTER (..) where an excluded string is no number. Weir: skips that row. Spark: fails.
//   - a computed column without an alias. Weir: is named as written: count(*). Spark: is named count(1).
//   - x IN (subquery) in a SELECT list, with a null and no match. Weir: NULL. Spark: false.
//   - ORDER BY user, where that column is not selected. Weir: sorts by the column, and warns. Spark: sorts by
//     current_user().
//   - rand(42), uuid(42). Weir: by the row's position, as Spark for the first 1,024 rows. Spark: also by the partition,
//     and without the rows that skip the call.
//   - listagg of binary values in SQL. Weir: a string; binary_listagg gives bytes. Spark: bytes.
//   - collect_set, and a tie in mode. Weir: sorted; the smallest value. Spark: unspecified.
//
// In addition:
//
//   - SET spark.weir.columnNames = spark gives computed columns Spark's names.
//   - Spark skips a failing operand after a null one. In a batch query, an overflow there still fails, as does an
//     operand of a comparison of several columns.
//   - Where Spark's answer depends on the version of Java, Weir follows Java 17. But a few doubles, such as 2e23, are
//     written with fewer digits, as in later versions.
//   - In a file with Flink's syntax and no dialect, a string with an offset is moved to UTC before a cast to DATE or
//     TIMESTAMP_NTZ. Spark ignores the offset.
//
// Times differ from Spark's in these points:
//
//   - Zone rules come from the machine, or from Weir's own copy if it has none. For times before 1970 they can differ
//     from Java's, which gives some regions the history of a neighbor.
//   - The pattern z is refused for a zone without an abbreviation, and zzzz for all regions.
//   - A time without a date, such as '10:30', is read only as a constant. In a column it is an invalid timestamp.
//   - Seconds beyond the year 294,247 are an error in from_unixtime and in ANSI casts. Spark returns some other time.
//   - With the default settings, TIMESTAMP_NTZ can be cast to and from numbers.
//   - A pattern such as yyyyMMddHHmmssSSS is read. Spark fails on it, or gives null without ANSI mode.
//
// # Differences from Flink
//
//   - An overflow is an error. Flink wraps an integer around, also in TRY_CAST, and makes a decimal null.
//   - A timestamp has no declared precision, so CAST(ts AS STRING) of a column is refused. Write CAST(CAST(ts AS
//     TIMESTAMP(3)) AS STRING), or use DATE_FORMAT.
//   - FLOAT * DOUBLE is a DOUBLE. Flink rounds it to a FLOAT.
//   - STDDEV of a FLOAT can differ from Flink's in its last digits.
//   - Decimals are compared exactly. Flink can round a constant first, if the two types together exceed 38 digits.
//   - The parts of a time before 1970 are those of the calendar. Flink rounds such a time toward 1970 first.
//   - map_keys and map_values keep the order of the entries. Flink's order is that of a hash table.
//   - CEIL(CEIL(t TO DAY) TO MONTH) rounds twice. Flink drops the inner call.
//   - An unknown time zone is an error.
//   - TO_DATE, DATE_FORMAT and UNIX_TIMESTAMP fail on a text that is no time, or that is longer than its format. Flink
//     gives null, a very small number, or the part that fits. Read such text with TO_TIMESTAMP, which gives null.
//   - HASH_CODE, IS_DIGIT, JSON_OBJECTAGG and EXTRACT(MILLISECOND ..) are missing.
//   - PARSE_URL, TYPEOF and other less common functions that both systems have follow Spark.
//   - Functions that count characters count code points.
//
// # Stored flows without a dialect
//
//   - n + 1 of the largest int. In flow: A bigint. In spark: An error.
//   - '12' + 1. In flow: 13.0. In spark: 13.
//   - cast(2.5e7 as string), cast(array(1, 2) as string). In flow: 25000000.0, [1,2]. In spark: 2.5E7, [1, 2].
//   - cast(s as boolean) where a row has yes. In flow: An error. In spark: true.
//   - A regular expression. In flow: RE2, whose $ does not match before a final line break. In spark: Java's.
//
// In addition:
//
//   - Sums, products and remainders of decimals are exact, with the type decimal(38, s). Quotients have Spark's type.
//   - An interval has either years and months, or days and time. Text that is moved by one is read as a timestamp. Cast
//     an interval to a string to store it.
//   - Arrays, maps and structs cannot be compared. Their functions also take JSON values.
//   - CAST matches struct fields by name, makes missing ones null and drops the others. A cast to a string gives JSON.
//
// An expression has Spark's meaning as a whole if it uses something that dynamic trees lack, such as div, rlike or
// a lambda, or if the flow's ansi or time_zone affects it. So does a part that would fail in every row, such as a
// pattern with a look-behind.
package dialect
