package dialect

import "slices"

// A Dialect is a row of Rules, which decide what literals, operators and functions mean. Every dialect has all
// functions. Store its name and not its number.
type Dialect uint8

// The dialects.
const (
	// Spark is Spark 4.
	Spark Dialect = iota
	// Flink is Flink 2.
	Flink
	// Either is for a file that uses Flink's syntax and names no dialect. It is Spark with the flinkRules, and refuses
	// an expression for which Spark and Flink can return different values.
	Either
	// Flow has dynamic trees with the functions of flows, and is Spark wherever those have no value. No file can name
	// it. It is for stored flows without a dialect, and for Spark's functions in an UPDATE of DuckDB's dialect.
	Flow
	// Table is the same for the conditions of package expr. Rule and Condition use it.
	Table
	// FlowQuery is for a query of such a stored flow whose plan is not stored, because it depends on a parameter. It is
	// Spark with the flinkRules, which keep the types of its result and the layout of its state.
	FlowQuery
)

// Rules say how a dialect departs from Spark, so Spark's are all false. The binder tests rules, and never which
// dialect it has. Rules for the layers above it are exported.
type Rules struct {
	name string // as it is stored
	// dynamic, if it is set, keeps the dynamic trees that call these kernels. See dynamic.go.
	dynamic kernelSet

	flinkValues       bool // each of the differences has Flink's meaning
	flinkTypes        bool // results have Flink's types, such as BIGINT for year and INT for a sum of INTs
	refuseDifferences bool // each of the differences is an error

	flinkRules
}

// flinkRules are what a script for Flink needs, whether or not it names its dialect.
type flinkRules struct {
	plainCasts       bool // casts and time literals are those of package expr, wherever it has them
	plainVariants    bool // so are the casts of variants, and JSON's null in a variant is NULL
	exactComparisons bool // decimals are compared exactly beyond 38 digits
	lenientChecks    bool // a call is not refused only because Spark refuses it, such as round with digits from a column
	emptyMatches     bool // regexp_substr returns an empty match
	epochMillis      bool // to_timestamp_ltz of a number keeps only milliseconds
	zonedLocalTime   bool // localtimestamp is a TIMESTAMP
	// entryAggregates says that first, min_by and array_agg aggregate structs of keys and values. Those can hold a null,
	// and savepoints have them.
	entryAggregates bool

	OuterBeforeAlias bool // a column of an outer query hides an alias of the SELECT list
	TotalOfNoRows    bool // ROLLUP, CUBE and GROUPING SETS have a grand total even without rows
	BigintRanks      bool // row_number, rank, dense_rank, ntile and grouping are BIGINT
	// ZonelessRecords says that formats write a column that is declared as TIMESTAMP without a zone.
	ZonelessRecords bool
	// PlainDebezium says that Debezium's logical types and truncations are off unless a table's options ask for them.
	PlainDebezium bool
}

var likeFlink = flinkRules{
	plainCasts: true, plainVariants: true, exactComparisons: true, lenientChecks: true, emptyMatches: true,
	epochMillis: true, zonedLocalTime: true, entryAggregates: true, OuterBeforeAlias: true, TotalOfNoRows: true,
	BigintRanks: true, ZonelessRecords: true, PlainDebezium: true,
}

var dialects = [...]Rules{
	Spark:  {name: "spark"},
	Flink:  {name: "flink", flinkRules: likeFlink, flinkValues: true, flinkTypes: true},
	Either: {name: "either", flinkRules: likeFlink, refuseDifferences: true},
	Flow:   {name: "flow", dynamic: flowKernels},
	Table:  {name: "table", dynamic: tableKernels},

	FlowQuery: {name: "flow-query", flinkRules: likeFlink},
}

// Rules returns the rules of the dialect, which the caller must not change.
func (d Dialect) Rules() *Rules { return &dialects[d] }

// Name returns the name under which the dialect is stored. It never changes.
func (d Dialect) Name() string { return d.Rules().name }

// Named is the inverse of Dialect.Name.
func Named(name string) (d Dialect, ok bool) {
	at := slices.IndexFunc(dialects[:], func(r Rules) bool { return r.name == name })
	return Dialect(max(at, 0)), at >= 0
}
