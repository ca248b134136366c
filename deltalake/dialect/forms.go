package dialect

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func windowFunctions() []*function {
	return []*function{{
		names: "row_number", returns: integer, doc: "Numbers the rows of a partition from 1.",
	}, {
		names: "rank", returns: integer, doc: "Returns the rank, with gaps after ties.", label: upperCase,
	}, {
		names: "dense_rank", returns: integer, doc: "Returns the rank, without gaps.", label: upperCase,
	}, {
		names: "percent_rank", returns: double, doc: "Returns the relative rank, from 0 to 1.", label: upperCase,
	}, {
		names: "cume_dist", returns: double, doc: "Returns the share of the rows up to this one and its ties.",
	}, {
		names: "ntile", args: "buckets int", returns: integer,
		doc: "Divides the partition into buckets, and returns the number of the row's.",
	}, {
		names: "lag", args: "x any, [offset int = 1], [default any = NULL]", result: "type of x",
		doc: "Returns the value of an earlier row.",
	}, {
		names: "lead", args: "x any, [offset int = 1], [default any = NULL]", result: "type of x",
		doc: "Returns the value of a later row.",
	}, {
		names: "nth_value", args: "x any, n int", result: "type of x",
		doc: "Returns the value of the nth row of the frame.",
	}}
}

func generatorFunctions() []*function {
	return []*function{{
		names: "explode explode_outer", args: "collection collection", result: "col, or key and value",
		doc: "Makes a row of each element or entry.",
	}, {
		names: "posexplode posexplode_outer", args: "collection collection", result: "pos, and those of explode",
		doc: "Makes a row of each element or entry, with its index from 0.",
	}, {
		names: "variant_explode variant_explode_outer", args: "input any", result: "pos, key and value",
		doc: "Makes a row of each element or member of a variant.",
	}, {
		names: "inline inline_outer", args: "input array", result: "the fields",
		doc: "Makes a row of each struct in an array.",
	}, {
		names: "unnest", args: "collection collection", result: "the element or its fields",
		doc: "Makes a row of each element or entry.",
	}, {
		names: "stack", args: "n int, value any...", result: "col0, col1 and so on",
		doc: "Spreads values over n rows.",
	}, {
		names: "json_tuple", args: "json string, key string...", result: "c0, c1 and so on",
		doc: "Returns members of a JSON object as strings.",
		bind: func(c *call) value {
			if len(c.args) > 2 {
				c.fail(c.x, expr.WrongArguments, "json_tuple makes a column of each key: use it as an item of SELECT")
			}
			return apply("json_field", text, c.args...)
		},
		kernels: kernels{
			"json_field": ofMembers("xx", '{', func(out *column.Vector, keys []string, values [][]byte, a []cell) error {
				return putScalar(out, jsonText(lastMember(keys, values, a[1].text())))
			}),
		},
	}}
}

func specialForms() []*function {
	return []*function{{
		names: "cast try_cast", args: "x any", result: "that type",
		doc: "Converts a value, as in CAST(x AS type), where TRY_CAST is null in place of an error.",
	}, {
		names: "extract", args: "x any", result: "int or decimal",
		doc: "Returns a part of a time or an interval, as in EXTRACT(YEAR FROM x).",
	}, {
		names: "rollup cube", args: "key any...", result: "grouping sets",
		doc: "Groups by each prefix, or by each subset, of the keys.",
	}, {
		names: "grouping", args: "key any", returns: tinyint,
		doc: "Returns 1 if the row's grouping set lacks the key, and otherwise 0.",
	}, {
		names: "grouping_id", args: "[key any...]", returns: bigint,
		doc: "Returns the results of grouping as the bits of a number.",
	}, {
		names: "window", args: "time timestamp, size string, [slide string], [offset string]", result: "struct",
		doc: "Groups by tumbling or sliding windows.",
	}, {
		names: "session_window", args: "time timestamp, gap string", result: "struct",
		doc: "Groups by sessions.",
	}, {
		names: "window_time", args: "window any", returns: timestamp,
		doc: "Returns the last microsecond of a window.",
	}, {
		names: "current_watermark", args: "time timestamp", returns: timestamp,
		doc: "Returns the watermark of a time column in a job.",
	}, {
		names: "monotonically_increasing_id", returns: bigint, doc: "Numbers the rows of a batch query from 0.",
	}, {
		names: "current_database current_schema", returns: text, label: renamed("current_schema"),
		doc: "Returns the session's database.",
	}, {
		names: "current_user session_user", returns: text, doc: "Returns the session's user.",
	}, {
		names: "identifier", args: "name string", result: "that column or table", doc: "Takes a constant string as a name.",
	}, {
		names: "tumble hop cumulate session", args: "table any, time any, interval any...", result: "table",
		doc: "Adds the bounds of each row's windows to a table.",
	}, {
		names: "descriptor", args: "column any", result: "column name",
		doc: "Names the time column of a window.",
	}, {
		names: "prev", args: "x any, [offset int = 1]", result: "type of x",
		doc: "Returns the value of an earlier row in MATCH_RECOGNIZE.",
	}}
}

// flowFunctions are bound by flows, which put columns in place of origin and tick.
func flowFunctions() []*function {
	nothing := func([]column.Scalar) (column.Scalar, error) { return column.Scalar{}, nil }
	return []*function{{
		names: "optional", args: "field any", result: "type of the field",
		doc:  "Reads a field that a record may lack, and is null if it does.",
		flow: withNulls(1, 1, nil, func(a []column.Scalar) (column.Scalar, error) { return a[0], nil }),
	}, {
		names: "origin", returns: text,
		doc:  "In a select, returns the provenance of the row, such as prices orders/3:1207.",
		flow: withNulls(0, 0, text, nothing),
	}, {
		names: "tick", returns: timestamp,
		doc:  "In a select, returns the time of the poll or of the record's arrival.",
		flow: withNulls(0, 0, timestamp, nothing),
	}}
}
