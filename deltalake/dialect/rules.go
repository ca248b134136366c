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
	// Either is for a file that uses Flink's syntax and names no dialect. It is SparkV1, but refuses an expression for
	// which Spark and Flink can return different values.
	Either
	// SparkV1 is what released SQL jobs and the sql step of released flows took for Spark.
	SparkV1
	// Flow has the values of released flows, and is Spark wherever those had none.
	Flow
	// Table is the same for the conditions of package expr. Rule and Condition use it.
	Table
	// UpdateV1 has only the values that UPDATE, DELETE and MERGE had in release ac35262.
	UpdateV1
)

// Rules say how a dialect departs from Spark, so Spark's are all false. The binder tests rules, and never which
// dialect it has. Rules for the layers above it are exported.
type Rules struct {
	name string // as it is stored
	// sparkParts binds the parts of an expression that have Spark's meaning in every dialect.
	sparkParts Dialect
	// dynamic, if it is set, keeps the dynamic trees that call these kernels. See dynamic.go.
	dynamic kernelSet

	flinkValues       bool // each of the differences has Flink's meaning
	flinkTypes        bool // results have Flink's types, such as BIGINT for year and INT for a sum of INTs
	refuseDifferences bool // each of the differences is an error

	// ZonelessRecords says that formats write a column that is declared as TIMESTAMP without a zone.
	ZonelessRecords bool

	jobRules
}

// jobRules keep the trees of released jobs.
type jobRules struct {
	queryRules

	foldStrings        bool // a constant string becomes a literal of the type that is needed, and an operand a DOUBLE
	plainCasts         bool // casts and time literals are those of package expr, wherever it has them
	plainNegation      bool // -(1) is a literal, and negation neither rounds to 34 digits nor checks months
	narrowConstants    bool // beside a decimal, int(5) has one digit and 5S has five
	exactComparisons   bool // decimals are compared exactly beyond 38 digits
	pairwiseIn         bool // IN compares with each item in a type of its own
	binaryAsText       bool // concat, lpad and rpad return a string for binary values
	lenientChecks      bool // some arguments that Spark refuses are accepted
	unhexFails         bool // unhex fails for other characters than hexadecimal digits
	badInputFails      bool // unbase64 fails for other characters, and sha2 for other sizes
	plainSchemas       bool // schema_of_json infers no decimals, and keeps empty structs
	plainVariants      bool // JSON's null in a variant is NULL, and variants have the casts of package expr
	eagerQuantifiers   bool // exists and forall compute their lambda for all elements
	nullHoldsText      bool // NULL in place of an array or a map is one of strings
	nullThreshold      bool // levenshtein is null where its threshold is, which Spark takes as 0
	emptyMatches       bool // regexp_substr returns an empty match
	datesViaTimestamps bool // year, to_date and unix_timestamp read a string as a cast to TIMESTAMP does
	numbersAreEpochs   bool // to_timestamp ignores the pattern for a number, and to_timestamp_ltz keeps milliseconds
	zonedLocalTime     bool // localtimestamp is a TIMESTAMP
	checkedRounding    bool // floor and ceil fail beyond the range of BIGINT
	numberedFields     bool // struct(f(x).a) names its field col1
	nullAggregatesText bool // an aggregate takes the literal NULL as a string
	anyValueIsMin      bool // any_value is min
	entryAggregates    bool // first, min_by, collect_list and percentiles aggregate structs of keys and values
}

// queryRules are the jobRules that sql/resolve reads.
type queryRules struct {
	OuterBeforeAlias        bool // a column of an outer query hides an alias of the SELECT list
	OrderByPrefersInput     bool // within an expression of ORDER BY, a column of FROM hides an item of the SELECT list
	NamesAreText            bool // the column of a cast or a variant path is named by its text
	PlainFieldNames         bool // struct and arrays_zip name their fields as a row does
	SemiJoinKeepsOrder      bool // the columns of USING do not come first after a semi or anti join
	TotalOfNoRows           bool // ROLLUP, CUBE and GROUPING SETS have a grand total even without rows
	GroupAllSkipsSubqueries bool // GROUP BY ALL leaves out the items that have a subquery
	BigintRanks             bool // row_number, rank, dense_rank, ntile and grouping are BIGINT
	NullWindowsText         bool // lag and the other functions that pick a value take the literal NULL as a string
	ScalarJSONTuple         bool // json_tuple with one key is a scalar function
	OuterByName             bool // a subquery is planned as correlated if it has the name of an outer column anywhere
	ReleasedPlans           bool // sql/streaming makes the nodes that earlier releases made, which name their state
}

var releasedJobs = jobRules{
	queryRules: queryRules{
		OuterBeforeAlias: true, OrderByPrefersInput: true, NamesAreText: true, PlainFieldNames: true,
		SemiJoinKeepsOrder: true, TotalOfNoRows: true, GroupAllSkipsSubqueries: true, BigintRanks: true,
		NullWindowsText: true, ScalarJSONTuple: true, OuterByName: true, ReleasedPlans: true,
	},
	foldStrings: true, plainCasts: true, plainNegation: true, narrowConstants: true, exactComparisons: true,
	pairwiseIn: true, binaryAsText: true, lenientChecks: true, unhexFails: true, emptyMatches: true,
	datesViaTimestamps: true, numbersAreEpochs: true, zonedLocalTime: true, numberedFields: true,
	nullAggregatesText: true, anyValueIsMin: true, entryAggregates: true, checkedRounding: true,
	badInputFails: true, plainSchemas: true, plainVariants: true, eagerQuantifiers: true, nullHoldsText: true,
	nullThreshold: true,
}

var dialects = [...]Rules{
	Spark: {name: "spark"},
	Flink: {
		name: "flink", sparkParts: SparkV1, jobRules: releasedJobs,
		flinkValues: true, flinkTypes: true, ZonelessRecords: true,
	},
	Either: {
		name: "either", sparkParts: SparkV1, jobRules: releasedJobs,
		refuseDifferences: true, ZonelessRecords: true,
	},
	SparkV1:  {name: "spark-v1", sparkParts: SparkV1, jobRules: releasedJobs},
	Flow:     {name: "flow", dynamic: flowKernels},
	Table:    {name: "table", dynamic: tableKernels},
	UpdateV1: {name: "update-v1", dynamic: updateKernels},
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
