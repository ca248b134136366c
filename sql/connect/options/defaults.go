package options

import "strconv"

// Own has the settings that take effect in the client or in the server, with their defaults.
var Own = map[string]string{
	"spark.sql.execution.arrow.pyspark.selfDestruct.enabled":          "false",
	"spark.sql.execution.arrow.useLargeVarTypes":                      "false",
	"spark.sql.execution.pandas.convertToArrowArraySafely":            "true",
	"spark.sql.execution.pandas.inferPandasDictAsMap":                 "false",
	"spark.sql.execution.pandas.structHandlingMode":                   "legacy",
	"spark.sql.execution.pyspark.binaryAsBytes":                       "true",
	"spark.sql.execution.pythonUDF.arrow.enabled":                     "true",
	"spark.sql.execution.pythonUDTF.arrow.enabled":                    "true",
	"spark.sql.pyspark.inferNestedDictAsStruct.enabled":               "false",
	"spark.sql.pyspark.jvmStacktrace.enabled":                         "false",
	"spark.sql.pyspark.legacy.inferArrayTypeFromFirstElement.enabled": "false",
	"spark.sql.pyspark.legacy.inferMapTypeFromFirstPair.enabled":      "false",
	"spark.sql.connect.serverStacktrace.enabled":                      "false",
	"spark.sql.repl.eagerEval.enabled":                                "false",
	"spark.sql.repl.eagerEval.maxNumRows":                             "20",
	"spark.sql.repl.eagerEval.truncate":                               "20",

	"spark.sql.sources.default": "parquet",

	"spark.sql.variable.substitute": "true", "spark.sql.parquet.mergeSchema": "false",
}

// maxLocalBytes bounds createDataFrame, and leaves room in a request for the rest of the plan.
// With it as every limit, the client refuses more rows instead of uploading them.
var maxLocalBytes = strconv.Itoa(120 << 20)

// Fixed has the settings that can only be confirmed.
var Fixed = map[string]string{
	"spark.connect.session.planCompression.defaultAlgorithm": "NONE",
	"spark.connect.session.planCompression.threshold":        "-1",
	"spark.sql.session.localRelationBatchOfChunksSizeBytes":  maxLocalBytes,
	"spark.sql.session.localRelationCacheThreshold":          maxLocalBytes,
	"spark.sql.session.localRelationChunkSizeBytes":          maxLocalBytes,
	"spark.sql.session.localRelationChunkSizeRows":           maxLocalBytes,
	"spark.sql.session.localRelationSizeLimit":               maxLocalBytes,

	"spark.sql.timestampType":         "TIMESTAMP_LTZ",
	"spark.sql.extensions":            "io.delta.sql.DeltaSparkSessionExtension",
	"spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
	"spark.weir.columnNames":          "spark",
}
