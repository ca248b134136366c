package wire

import (
	"cmp"
	"fmt"
)

// An Exception is the Java class by which the client chooses the exception that it raises.
type Exception string

// The exceptions that the client knows.
const (
	AnalysisException        Exception = "org.apache.spark.sql.AnalysisException"
	ParseException           Exception = "org.apache.spark.sql.catalyst.parser.ParseException"
	StreamingQueryException  Exception = "org.apache.spark.sql.streaming.StreamingQueryException"
	InvalidPlanInput         Exception = "org.apache.spark.sql.connect.common.InvalidPlanInput"
	PythonException          Exception = "org.apache.spark.api.python.PythonException"
	SparkException           Exception = "org.apache.spark.SparkException"
	RuntimeException         Exception = "org.apache.spark.SparkRuntimeException"
	NoSuchElementException   Exception = "org.apache.spark.SparkNoSuchElementException"
	IllegalArgumentException Exception = "java.lang.IllegalArgumentException"
	NumberFormatException    Exception = "java.lang.NumberFormatException"
	ArithmeticException      Exception = "java.lang.ArithmeticException"
	IndexException           Exception = "java.lang.ArrayIndexOutOfBoundsException"
	UnsupportedException     Exception = "java.lang.UnsupportedOperationException"
	DateTimeException        Exception = "java.time.DateTimeException"
)

// An Error is one that a script can catch as it would catch Spark's.
type Error struct {
	Exception Exception
	Class     string // Spark's error condition, such as PATH_NOT_FOUND; may be empty
	Message   string
}

func (e *Error) Error() string {
	if e.Class == "" {
		return e.Message
	}
	return "[" + e.Class + "] " + e.Message
}

// Errorf returns an *Error.
func Errorf(exception Exception, class, format string, args ...any) error {
	return &Error{exception, class, fmt.Sprintf(format, args...)}
}

// Analysisf returns the *Error for a mistake in a script's plan.
func Analysisf(class, format string, args ...any) error {
	return Errorf(AnalysisException, class, format, args...)
}

// Unsupported refuses what Spark would run. It is no AnalysisException, which scripts take for a missing table.
func Unsupported(what, cure string) error {
	return Errorf(UnsupportedException, "UNSUPPORTED_FEATURE", "Weir does not support %s: %s", what, cure)
}

// UseSpark is the cure where Weir has no other.
const UseSpark = "run the script on Spark, with weir run --engine spark"

// refusals says what scripts call a Refused field, and what they can do instead.
var refusals = map[string]struct{ what, cure string }{
	"MLRelation":       {"MLlib", "use scikit-learn after toPandas(), or " + UseSpark},
	"MLCommand":        {"MLlib", "use scikit-learn after toPandas(), or " + UseSpark},
	"JavaUDF":          {"functions in Java", "write a Python UDF"},
	"ScalarScalaUDF":   {"functions in Scala", "write a Python UDF"},
	"CollectMetrics":   {"observe", "compute the metrics with agg"},
	"CoGroupMap":       {"cogroup", "join the DataFrames"},
	"RelationChanges":  {"changes()", "set the option readChangeFeed"},
	"BucketBy":         {"bucketBy", "use partitionBy or clusterBy"},
	"ForeachWriter":    {"foreach with the plain client", "start the script with weir run"},
	"PipelineCommand":  {"declarative pipelines in Python", "write the pipeline in SQL"},
	"Time":             {"the type TIME", "use a string or a timestamp"},
	"CalendarInterval": {"intervals of both months and days", "use two intervals"},
	"HadoopConf":       {"the hadoopConf of a DeltaTable", "use the settings spark.hadoop.fs.*"},
	"Properties":       {"the properties of a database", "leave them out"},
	"Purge":            {"dropTable with purge", "leave it out, and the files go to the lake's trash"},
	"UDT":              {what: "user-defined types"},
	"InitialInput":     {what: "transformWithState"},

	"DirectShufflePartitionID":             {"repartitionById", "leave it out, because there is one partition"},
	"TransformWithStateInfo":               {what: "transformWithState"},
	"RegisterDataSource":                   {what: "data sources in Python"},
	"RegisterTableFunction":                {"table functions in Python", "explode the result of a UDF"},
	"CommonInlineUserDefinedTableFunction": {"table functions in Python", "explode the result of a UDF"},
	"StreamingQueryListenerBusCommand":     {"listeners with the plain client", "start the script with weir run"},
}

func refusal(field string) error {
	r := refusals[field]
	return Unsupported(cmp.Or(r.what, field), cmp.Or(r.cure, UseSpark))
}
