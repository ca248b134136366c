package dialect

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func timeFunctions() []*function {
	return []*function{{
		names: "current_timestamp now current_row_timestamp", returns: timestamp, nulls: neverNull,
		doc: "Returns the current time.", example: "typeof(now())",
		bind:       func(*call) value { return currentTime("current_timestamp") },
		kernel:     perRow("", timestamp, func(c *expr.Call) error { return c.SetIntForAll(now()) }).volatile(),
		notInSpark: "current_row_timestamp",
		varies:     true,
	}, {
		names: "localtimestamp", returns: timestampNTZ, nulls: neverNull,
		doc: "Returns the current local time.", example: "typeof(localtimestamp())",
		bind:   (*call).localTimestamp,
		varies: true,
	}, {
		names: "proctime", returns: timestamp, nulls: neverNull,
		doc: "Returns the time at which the row is processed.", example: "typeof(proctime())",
		bind:       func(*call) value { return currentTime("proctime") },
		kernel:     perRow("", timestamp, func(c *expr.Call) error { return c.SetIntForAll(now()) }).volatile(),
		notInSpark: "proctime",
		varies:     true,
	}, {
		names: "current_timezone", returns: text, nulls: neverNull,
		doc: "Returns the session time zone.", example: "current_timezone()",
		bind:   func(c *call) value { return textLiteral(c.ZoneName()) },
		varies: true,
	}, {
		names: "hour", args: "t timestamp", returns: integer, nulls: nullIfAny,
		doc: "Returns the hour.", example: "hour('2026-03-01 14:05:09')",
		duck: "hour({time})",
		bind: (*call).clockPart,
	}, {
		names: "minute", args: "t timestamp", returns: integer, nulls: nullIfAny,
		doc: "Returns the minute.", example: "minute('2026-03-01 14:05:09')",
		duck: "minute({time})",
		bind: (*call).clockPart,
	}, {
		names: "second", args: "t timestamp", returns: integer, nulls: nullIfAny,
		doc: "Returns the second.", example: "second('2026-03-01 14:05:09')",
		duck: "second({time})",
		bind: (*call).clockPart,
	}, {
		names: "date_part", args: "part string, x any", result: "int or decimal", nulls: nullIfAny,
		doc: "Returns a part of a time or an interval, as EXTRACT does.", example: "date_part('year', date '2026-03-01')",
		bind: func(c *call) value { return c.extract(c.x, c.word(0), c.args[1]) },
		kernels: kernels{
			"yearofweek": perRow("d", bigint, func(c *expr.Call) error {
				year, _ := dayOf(c.Int(0)).ISOWeek()
				return c.SetInt(int64(year))
			}),
		},
	}, {
		names: "datepart", args: "part string, x any", result: "int or decimal", nulls: nullIfAny,
		label: template("datepart($1 FROM $2)"),
		doc:   "Is Spark's date_part in every dialect.", example: "datepart('year', date '2026-03-01')",
		bind: sameAs("date_part"),
	}, {
		names: "date_trunc", args: "unit string, t timestamp", returns: timestamp,
		doc: "Truncates a timestamp to a unit.", example: "date_trunc('hour', '2026-03-01 14:05')",
		bind: (*call).truncateTime,
		kernels: kernels{
			"truncate_time": perRow("ti", timestamp, func(c *expr.Call) error {
				return c.SetInt(column.FloorDiv(c.Int(0), c.Int(1)) * c.Int(1))
			}),
		},
	}, {
		names: "time_bucket", args: "size any, t timestamp, [origin timestamp]", result: "type of t", nulls: nullIfAny,
		doc:     "Returns the start of the interval that holds a timestamp. Intervals start at the origin, by default in 1970.",
		example: "time_bucket(INTERVAL 15 MINUTES, TIMESTAMP '2026-03-01 14:20')",
		label:   completed(2, "TIMESTAMP '1970-01-01 00:00:00'"),
		bind:    (*call).timeBucket,
	}, {
		names: "timestampadd", args: "unit string, n bigint, t timestamp", returns: timestamp, nulls: nullIfAny,
		doc: "Adds a number of units.", example: "timestampadd(HOUR, 2, '2026-03-01')",
		bind: (*call).timestampAdd,
	}, {
		names: "timestampdiff", args: "unit string, start timestamp, end timestamp", returns: bigint, nulls: nullIfAny,
		doc: "Counts the whole units from start to end.", example: "timestampdiff(DAY, '2026-03-01', '2026-03-03')",
		bind: (*call).timestampDiff,
		kernels: kernels{
			"months_until": perRow("tt", bigint, func(c *expr.Call) error {
				return c.SetInt(monthsUntil(c.Int(0), c.Int(1)))
			}),
			"flink_months_until": perRow("tt", bigint, func(c *expr.Call) error {
				return c.SetInt(flinkMonthsUntil(c.Int(0), c.Int(1)))
			}),
		},
	}, {
		names: "date_format", args: "t timestamp, format string", returns: text, nulls: nullIfAny,
		doc: "Formats a date or a timestamp.", example: "date_format('2026-03-01', 'd MMM yyyy')",
		bind:   (*call).dateFormat,
		kernel: perRow("ts", text, func(c *expr.Call) error { return formatTimestamp(c, "") }),
		kernels: kernels{
			"flink_date_format": perRow("ts", text, func(c *expr.Call) error {
				return formatTimestamp(c, "Yw")
			}),
		},
	}, {
		names: "to_timestamp", args: "x any, [format any]", returns: timestamp, nulls: nullsOfConversion,
		doc: "Converts to a timestamp, by a pattern if there is one.", example: "to_timestamp('30.07.2009', 'dd.MM.yyyy')",
		bind:    (*call).readTime,
		kernel:  parseTimeKernel(false),
		kernels: kernels{"flink_to_timestamp": perRow("s?s", timestamp, flinkToTimestampRow)},
		flow: ofScalars("x?s", timestamp, func(a []column.Scalar) (column.Scalar, error) {
			return readTime(a)
		}).specialized(withoutPattern("t", 1)),
	}, {
		names: "try_to_timestamp", args: "x any, [format any]", returns: timestamp, nulls: nullsOfConversion,
		doc: "Is to_timestamp, but null where that fails.", example: "try_to_timestamp('soon')",
		bind: (*call).triedTime,
	}, {
		names: "to_timestamp_ltz", args: "x any, [format_or_precision any]", returns: timestamp, nulls: nullsOfConversion,
		doc: "Converts a string, or a time since 1970, to a timestamp.", example: "to_timestamp_ltz(60)",
		bind: (*call).toTimestampLTZ,
	}, {
		names: "to_timestamp_ntz", args: "x any, [format any]", returns: timestampNTZ, nulls: nullsOfConversion,
		doc: "Converts to a timestamp without a zone.", example: "to_timestamp_ntz('2026-03-01')",
		bind:    (*call).toTimestampNTZ,
		kernels: kernels{"to_local_timestamp": parseTimeKernel(true)},
	}, {
		names: "make_timestamp make_timestamp_ltz",
		args:  "year int, month int, day int, hour int, min int, sec number, [timezone zone]", returns: timestamp,
		nulls: nullOnError,
		doc:   "Builds a timestamp.", example: "make_timestamp(2026, 3, 1, 14, 5, 0)",
		bind:   (*call).makeTimestamp,
		kernel: perRow("diii", timestamp, makeTimestampRow),
	}, {
		names: "make_timestamp_ntz", args: "year int, month int, day int, hour int, min int, sec number",
		returns: timestampNTZ, nulls: nullOnError,
		doc: "Builds a timestamp without a zone.", example: "make_timestamp_ntz(2026, 3, 1, 14, 5, 0)",
		bind: (*call).makeTimestamp,
	}, {
		names: "try_make_timestamp try_make_timestamp_ltz",
		label: func(c namedCall) string {
			if c.name == "try_make_timestamp" { // Spark leaves out its zone
				c.args = c.args[:min(len(c.args), 6)]
			}
			return called(c.name, c.args...)
		},
		args: "year int, month int, day int, hour int, min int, sec number, [timezone zone]", returns: timestamp,
		doc: "Is make_timestamp, but null where that fails.", example: "try_make_timestamp(2026, 13, 1, 0, 0, 0)",
		bind: (*call).tried,
	}, {
		names: "try_make_timestamp_ntz", args: "year int, month int, day int, hour int, min int, sec number",
		returns: timestampNTZ,
		doc:     "Is make_timestamp_ntz, but null where that fails.", example: "try_make_timestamp_ntz(2026, 13, 1, 0, 0, 0)",
		bind: (*call).tried,
	}, {
		names: "unix_timestamp", args: "[x any], [format any = 'yyyy-MM-dd HH:mm:ss']", returns: bigint,
		nulls:   nullOnError,
		doc:     "Returns the seconds since 1970 of a time, or of the current time.",
		example: "unix_timestamp('1970-01-01 00:01:00')",
		bind: func(c *call) value {
			c.orElse(0, changing(apply("current_timestamp", timestamp)))
			c.orElse(1, textLiteral("yyyy-MM-dd HH:mm:ss"))
			return apply(c.name, bigint, c.readTime())
		},
		kernel: ofScalars("x?s", bigint, func(a []column.Scalar) (column.Scalar, error) {
			t, err := readTime(a)
			return ofInt(t.Int / second), err // towards 1970, other than unix_seconds
		}).specialized(withoutPattern("t", second)),
	}, {
		names: "to_unix_timestamp", args: "x any, [format any = 'yyyy-MM-dd HH:mm:ss']", returns: bigint,
		nulls: nullOnError,
		doc:   "Returns the seconds since 1970.", example: "to_unix_timestamp('1971', 'yyyy')",
		bind: sameAs("unix_timestamp"),
	}, {
		names: "from_unixtime", args: "seconds bigint, [format format = 'yyyy-MM-dd HH:mm:ss']", returns: text,
		doc: "Formats seconds since 1970.", example: "from_unixtime(60)",
		bind: (*call).fromUnixTime,
		kernel: perRow("i?s", text, func(c *expr.Call) error {
			if n := c.Int(0); n > math.MaxInt64/second || n < math.MinInt64/second {
				return fmt.Errorf("%d is no time", n)
			}
			return format(c, time.Unix(c.Int(0), 0), "")
		}),
	}, {
		names: "unix_seconds", args: "t timestamp", returns: bigint, nulls: nullIfAny,
		doc: "Returns the seconds since 1970.", example: "unix_seconds(timestamp '1970-01-02')",
		bind:   (*call).sinceEpoch,
		kernel: toEpoch(second),
	}, {
		names: "unix_millis", args: "t timestamp", returns: bigint, nulls: nullIfAny,
		doc: "Returns the milliseconds since 1970.", example: "unix_millis(timestamp '1970-01-02')",
		bind:   (*call).sinceEpoch,
		kernel: toEpoch(1000),
	}, {
		names: "unix_micros", args: "t timestamp", returns: bigint, nulls: nullIfAny,
		doc: "Returns the microseconds since 1970.", example: "unix_micros(timestamp '1970-01-02')",
		bind:   (*call).sinceEpoch,
		kernel: toEpoch(1),
	}, {
		names: "timestamp_seconds", args: "n any", returns: timestamp, nulls: nullsOfCast,
		doc: "Converts seconds since 1970 to a timestamp.", example: "timestamp_seconds(60)",
		bind: func(c *call) value {
			if c.args[0].t.Scale > 6 {
				c.fail(c.x, TypeMismatch, "timestamp_seconds takes at most 6 digits after the point: round the decimal")
			}
			if isNumber(c.args[0].t) {
				return c.ansi().to(c.args[0], timestamp)
			}
			return apply(c.name, timestamp, c.argument(c.name, c.args[0], 'I'))
		},
		kernel: fromEpoch(second),
	}, {
		names: "timestamp_millis", args: "n integral", returns: timestamp, nulls: nullIfAny,
		doc: "Converts milliseconds since 1970 to a timestamp.", example: "timestamp_millis(1000)",
		kernel: fromEpoch(1000),
	}, {
		names: "timestamp_micros", args: "n integral", returns: timestamp, nulls: nullIfAny,
		doc: "Converts microseconds since 1970 to a timestamp.", example: "timestamp_micros(0)",
		kernel: fromEpoch(1),
	}, {
		names: "from_utc_timestamp", args: "t timestamp, zone string", returns: timestamp, nulls: nullIfAny,
		doc: "Converts a UTC time to the local time of a zone.", example: "from_utc_timestamp('2026-07-01', 'Asia/Seoul')",
		kernel: convertTime((*spark.LocalTime).Local),
		bind:   (*call).shiftByZone,
	}, {
		names: "to_utc_timestamp", args: "t timestamp, zone string", returns: timestamp, nulls: nullIfAny,
		doc: "Converts the local time of a zone to UTC.", example: "to_utc_timestamp('2026-07-01', 'Asia/Seoul')",
		kernel: convertTime((*spark.LocalTime).Instant),
		bind:   (*call).shiftByZone,
	}, {
		names: "convert_timezone", args: "from string, to any, [t any]", returns: timestampNTZ, nulls: nullsOfLocalTime,
		doc:     "Converts a local time between zones, of which the first may be left out.",
		example: "convert_timezone('UTC', '+02:00', '2026-07-01')",
		bind:    (*call).convertTimezone,
		kernel:  ofScalars("sx?t", timestamp, convertTimezoneRow),
	}, {
		names: "convert_tz", args: "str string, from zone, to zone", returns: text,
		doc:        "Converts the text of a local time between zones.",
		example:    "convert_tz('2026-07-01 00:00:00', 'UTC', '+02:00')",
		rewrite:    withoutFraction,
		kernel:     ofScalars("sss", text, convertTZ),
		notInSpark: "convert_tz",
	}}
}

func (c *call) clockPart() value {
	if !c.InUTC() { // Clocks may skip midnight.
		c.args[0] = c.asTimestamp(c.args[0])
	}
	return c.timePart(c.name, c.args[0])
}
