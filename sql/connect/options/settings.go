package options

const (
	sql     = "spark.sql."
	streams = sql + "streaming."
	delta   = "spark.databricks.delta."
)

// below puts a prefix before each of some names.
func below(prefix string, names ...string) (all string) {
	for _, name := range names {
		all += prefix + name + " "
	}
	return all
}

var sessionRules = []Rule{
	{Session, Session, Obeyed, below(sql, "session.timeZone", "ansi.enabled", "sources.default",
		"sources.partitionOverwriteMode", "variable.substitute", "parquet.mergeSchema") +
		below(streams, "checkpointLocation", "schemaInference") +
		below(delta, "schema.autoMerge.enabled", "properties.defaults.*", "commitInfo.userMetadata", "write.txnAppId",
			"write.txnVersion", "write.txnVersion.autoReset.enabled", "retentionDurationCheck.enabled",
			"replaceWhere.constraintCheck.enabled", "replaceWhere.dataColumns.enabled",
			"changeDataFeed.timestampOutOfRange.enabled") +
		"spark.files spark.executorEnv.*", ""},
	{Session, Session, Obeyed, below(sql, "repl.eagerEval.*", "pyspark.*", "connect.serverStacktrace.enabled",
		"execution.pandas.*", "execution.pyspark.binaryAsBytes", "execution.pythonUDF.arrow.enabled",
		"execution.pythonUDTF.arrow.enabled", "execution.arrow.useLargeVarTypes",
		"execution.arrow.pyspark.selfDestruct.enabled"), "the client or the worker of a UDF reads it"},
	{Session, Session, Obeyed, "spark.submit.pyFiles spark.pyspark.python spark.driver.memory",
		"weir run takes it from its command line"},
	{Session, Session, Obeyed, below(sql, "caseSensitive", "storeAssignmentPolicy", "legacy.timeParserPolicy",
		"crossJoin.enabled", "timestampType", "extensions", "catalog.spark_catalog", "session.localRelation*") +
		below(streams, "multipleWatermarkPolicy", "noDataMicroBatches.enabled", "stopActiveRunOnRestart",
			"statefulOperator.allowMultiple", "fileSource.schema.forceNullable") +
		"hive.exec.dynamic.partition hive.exec.dynamic.partition.mode spark.connect.session.planCompression.* " +
		"spark.weir.columnNames", "it has one value in Weir, and any other is an error"},

	{Session, Session, Warned, "spark.sql.warehouse.dir hive.metastore.uris spark.hadoop.hive.metastore.uris " +
		"spark.sql.catalogImplementation=in-memory", "tables with names are in Weir's lake"},
	{Session, Session, Inert, below(sql, "parquet.compression.codec=snappy", "files.maxRecordsPerFile=0"), asByDefault},
	{Session, Session, Warned, sql + "parquet.compression.codec", "give the writer the option compression"},
	{Session, Session, Warned, sql + "files.maxRecordsPerFile", "Weir chooses the size of files"},
	{Session, Session, Warned, sql + "execution.arrow.max*PerBatch", "Weir chooses the size of a UDF's batches"},
	{Session, Session, Warned, below(streams, "numRecentProgressUpdates", "noDataProgressEventInterval", "stopTimeout") +
		"spark.driver.maxResultSize", "Weir has its own limit"},
	{Session, Session, Refused, "spark.*.extraJavaOptions=*-Duser.* spark.*.defaultJavaOptions=*-Duser.*",
		"there is no JVM, so set spark.sql.session.timeZone for a time zone"},
	{Session, Session, Refused, "*fs.s3a.*credentials.provider=*Anonymous* *fs.s3a.*credentials.provider=*.ProfileCred*",
		"credentials come from the settings for keys, or from the environment"},
	{Session, Session, Refused, "*.marksuccessfuljobs=true", "Weir writes no file _SUCCESS"},
	{Session, Session, Obeyed, "spark.hadoop.* fs.*",
		"each applies to object stores, only tunes Hadoop, gets a warning or is refused"},

	{Session, Session, Inert, below(sql, "shuffle.*", "adaptive.*", "autoBroadcastJoinThreshold", "broadcastTimeout",
		"pipelines.*",
		"cbo.*", "codegen.*", "join.*", "statistics.*", "inMemoryColumnarStorage.*", "files.max*", "files.min*",
		"files.openCostInBytes", "optimizer.dynamicPartitionPruning.*", "execution.arrow.*", "parquet.filterPushdown*",
		"parquet.enableVectorizedReader") +
		below(streams, "stateStore.*", "minBatchesToRetain", "maxBatchesToRetainInMemory", "pollingDelay", "kafka.*",
			"fileSink.log.*", "fileSource.log.*", "checkpointFileManagerClass", "checkpoint.*", "asyncLogPurge.*") +
		below(delta, "optimize*", "autoCompact.*", "vacuum.parallelDelete.*", "snapshotPartitions", "stats.skipping*",
			"merge.repartitionBeforeWrite.*", "merge.enableLowShuffle") +
		"spark.databricks.io.cache.* spark.databricks.adaptive.* spark.default.parallelism", onlySpeed},
	{Session, Session, Inert, below(streams, "forceDeleteTempCheckpointLocation", "stopGracefullyOnShutdown",
		"statefulOperator.checkCorrectness.*") + "hive.exec.max.dynamic.partitions* " +
		"spark.streaming.stopGracefullyOnShutdown", "it switches a check or a cleanup that Weir does not need"},
	{Session, Session, Inert, below("spark.", "app.*", "master", "remote", "api.mode", "submit.deployMode", "driver.*",
		"executor.*", "cores.max", "task.*", "memory.*", "jars*", "yarn.*", "kubernetes.*", "dynamicAllocation.*",
		"scheduler.*", "speculation*", "locality.*", "shuffle.*", "storage.*", "broadcast.*", "rdd.*", "io.*",
		"network.*", "rpc.*", "port.*", "blockManager.*", "serializer*", "kryo*", "cleaner.*", "local.dir",
		"python.worker.*", "pyspark.driver.python", "delta.logStore.*", "ui.*", "eventLog.*", "history.*", "metrics.*",
		"log.level", "logConf", "debug.*") +
		below(sql, "catalogImplementation", "hive.metastore.*", "debug.*", "ui.*", "maxPlanStringLength") +
		below(streams, "metricsEnabled", "ui.*"), "it describes Spark's processes, classes, logs or web UI"},

	{Session, Session, Refused, "spark.sql.* spark.databricks.* hive.exec.*", "many of these change results"},
	{Session, Session, Warned, "spark.* hive.* parquet.* mapred.* mapreduce.* dfs.* delta.*",
		"Weir does not know it, and only spark.conf.get returns it"},
	{Session, Session, Inert, "*", "it is the script's own, and spark.conf.get returns it"},
}
