package options

import "slices"

// rules is searched in order, so an exception comes before its rule.
var rules = slices.Concat(streamRules, fileRules, deltaRules, kafkaRules, jdbcRules, sessionRules)

const (
	readers = "read readStream"
	writers = "write writeStream"
	methods = readers + " " + writers
	files   = "csv json parquet text"
	// The format table is that of a table that is read by its name. The format insert is that of insertInto, and of
	// writeTo for an existing table.
	tables = "delta table"

	csvBasics = "header inferSchema sep delimiter quote escape"

	onlySpeed      = "it only tunes speed"
	ignoredBySpark = "Spark ignores it here too"
	asByDefault    = "Weir always works that way"
	lacking        = "Weir does not have it"
)

var streamRules = []Rule{
	{"writeStream", "*", Obeyed, "checkpointLocation queryName weir.batches", ""},
	{"writeStream", "console", Obeyed, "numRows truncate", ""},
	{"writeStream", "*", Inert, "numRows truncate", ignoredBySpark},
	{"writeStream", "console memory foreachBatch noop kafka", Inert, "path", ignoredBySpark},
	{"readStream", files + " " + tables, Obeyed, "maxFilesPerTrigger maxBytesPerTrigger", ""},
	{"readStream", files, Inert, "latestFirst=false cleanSource=off cleanSource=", asByDefault},
	{"readStream", files, Inert, "maxCachedFiles", onlySpeed},
	{"readStream", files, Warned, "latestFirst", "the oldest files are read first"},
	{"readStream", files, Refused, "cleanSource", "Weir does not remove files that a PySpark stream has read"},
	{"readStream", files, Refused, "maxFileAge fileNameOnly basePath modifiedBefore modifiedAfter", lacking},
	{"readStream", "csv json text", Refused, "lineSep comment", lacking},
	{"readStream", "csv", Refused, "enforceSchema=false", "a stream does not compare headers with its schema"},
	{"readStream", "rate", Obeyed, "rowsPerSecond", ""},
	{"readStream", "rate", Inert, "numPartitions", onlySpeed},
	{"readStream", "rate", Refused, "rampUpTime", lacking},
	{"readStream", "*", Inert, "checkpointLocation", ignoredBySpark},
}

var fileRules = []Rule{
	{methods, files + " delta", Obeyed, "path", ""},
	{"write", "noop", Inert, "*", ignoredBySpark},
	{readers, files, Obeyed, "basePath recursiveFileLookup pathGlobFilter modifiedBefore modifiedAfter", ""},
	{readers, "parquet", Obeyed, "mergeSchema", ""},
	{readers, "text", Obeyed, "wholetext", ""},
	{readers, "csv json text", Obeyed, "encoding charset lineSep", ""},
	{readers, "csv json", Obeyed, "mode columnNameOfCorruptRecord multiLine", ""},
	{methods, "csv json", Obeyed, "dateFormat timestampFormat timestampNTZFormat timeZone", ""},
	{methods, "csv", Obeyed, "header sep delimiter quote escape nullValue emptyValue ignoreLeadingWhiteSpace " +
		"ignoreTrailingWhiteSpace", ""},
	{readers, "csv", Obeyed, "inferSchema preferDate enforceSchema comment", ""},
	{readers, "json", Obeyed, "allowComments allowSingleQuotes allowUnquotedFieldNames allowUnquotedControlChars " +
		"allowNumericLeadingZeros allowNonNumericNumbers allowBackslashEscapingAnyCharacter primitivesAsString " +
		"prefersDecimal inferTimestamp dropFieldIfAllNull", ""},
	{readers, files, Inert, "ignoreCorruptFiles=false ignoreMissingFiles=false samplingRatio=1 samplingRatio=1.0 " +
		"locale=en-US unescapedQuoteHandling=STOP_AT_DELIMITER nanValue=NaN positiveInf=Inf negativeInf=-Inf",
		asByDefault},
	{readers, files, Inert, "maxColumns maxCharsPerColumn", "it raises a limit that Weir does not have"},
	{readers, files, Inert, "inputBufferSize columnPruning useUnsafeRow", onlySpeed},
	{readers, files, Warned, "samplingRatio", "the schema is inferred from all rows"},
	{readers, files, Warned, "ignoreMissingFiles", "a DataFrame lists its files again when one is missing"},
	{readers, files, Inert, csvBasics + " compression mergeSchema multiLine mode quoteAll escapeQuotes " +
		"ignoreNullFields pretty sortKeys", ignoredBySpark},

	{writers, files, Obeyed, "compression", ""},
	{"write", files, Obeyed, "codec partitionOverwriteMode", ""},
	{"write", "csv json text", Obeyed, "lineSep", ""},
	{writers, "csv json", Obeyed, "encoding", ""},
	{writers, "csv", Obeyed, "quoteAll escapeQuotes", ""},
	{writers, "json", Obeyed, "ignoreNullFields", ""},
	{"writeStream", "json", Obeyed, "pretty sortKeys", ""},
	{"writeStream", files, Obeyed, "maxRecordsPerFile", ""},
	{"write", files, Warned, "maxRecordsPerFile", "each partition is written as one file"},
	{writers, files, Inert, "charset=UTF-8", asByDefault},
	{writers, files, Inert, csvBasics + " mergeSchema overwriteSchema checkpointLocation multiLine mode " +
		"serialization.format", ignoredBySpark},

	{readers, files, Refused, "ignoreCorruptFiles ignoreInvalidPartitionPaths", lacking},
	{methods, "csv json", Refused, "locale timeFormat singleVariantColumn enableDateTimeParsingFallback " +
		"unescapedQuoteHandling charToEscapeQuoteEscaping nanValue positiveInf negativeInf", lacking},
	{methods, "parquet", Refused, "datetimeRebaseMode int96RebaseMode parquet.*", lacking},
	{writers, "csv json text", Refused, "encoding charset codec lineSep extension pretty sortKeys " +
		"writeNonAsciiCharacterAsCodePoint", lacking},
}

var deltaRules = []Rule{
	{readers, tables, Obeyed, "readChangeFeed readChangeData startingVersion startingTimestamp", ""},
	{"read", tables, Obeyed, "versionAsOf timestampAsOf endingVersion endingTimestamp", ""},
	{"readStream", tables, Obeyed, "skipChangeCommits ignoreChanges ignoreDeletes", ""},
	{"readStream", tables, Warned, "failOnDataLoss=false", "a missing version always stops the stream"},
	{"readStream", tables, Inert, "failOnDataLoss", asByDefault},
	{"readStream", tables, Inert, "withEventTimeOrder", "no row of a backlog is ever late"},
	{"readStream", tables, Refused, "versionAsOf timestampAsOf endingVersion endingTimestamp excludeRegex " +
		"ignoreFileDeletion schemaTrackingLocation schemaLocation streamingSourceTrackingId", lacking},
	{"read", "table", Warned, csvBasics + " multiLine", "a table is read with the options that it was created with"},
	{readers, tables, Inert, csvBasics + " multiLine mergeSchema overwriteSchema startingOffsets", ignoredBySpark},

	{writers, "delta insert", Obeyed, "mergeSchema partitionOverwriteMode userMetadata txnAppId txnVersion", ""},
	{writers, "delta", Obeyed, "overwriteSchema replaceWhere dataChange delta.*", ""},
	{writers, "delta", Inert, "compression=snappy", asByDefault},
	{writers, "delta", Inert, "optimizeWrite autoCompact", onlySpeed},
	{writers, "delta", Inert, csvBasics + " checkpointLocation", ignoredBySpark},
	{writers, "delta", Warned, "compression maxRecordsPerFile", "Weir chooses the codec and the size of the files"},
	{writers, "delta insert", Refused, "overwriteSchema replaceWhere replaceOn replaceUsing targetAlias dataChange " +
		"writePartitionColumns useNullIntolerantEqualityWithDPO", lacking},
}

var kafkaRules = []Rule{
	{readers, "kafka", Obeyed, "subscribe subscribePattern startingOffsets startingTimestamp failOnDataLoss " +
		"includeHeaders", ""},
	{"readStream", "kafka", Obeyed, "maxOffsetsPerTrigger", ""},
	{"read", "kafka", Obeyed, "endingOffsets endingTimestamp", ""},
	{"read", "kafka", Inert, "maxOffsetsPerTrigger minOffsetsPerTrigger maxTriggerDelay", ignoredBySpark},
	{"read", "kafka", Warned, "kafka.isolation.level=read_uncommitted", "a batch reads only committed records"},
	{writers, "kafka", Obeyed, "topic kafka.max.request.size", ""},
	{methods, "kafka", Obeyed, "kafka.bootstrap.servers", ""},
	{"readStream", "kafka", Warned, "minOffsetsPerTrigger maxTriggerDelay", "a trigger does not wait for more rows"},
	{readers, "kafka", Warned, "groupIdPrefix", "Weir joins no consumer group"},
	{"readStream", "kafka", Warned, "kafka.max.poll.records", "only maxOffsetsPerTrigger limits a batch"},
	{methods, "kafka", Warned, "kafka.enable.auto.commit=true kafka.allow.auto.create.topics kafka.key.deserializer " +
		"kafka.value.deserializer", "Weir's Kafka client does not have it"},
	{methods, "kafka", Obeyed, "kafka.*", "the connector applies or refuses each, unless it only tunes the client"},
	{readers, "kafka", Inert, "minPartitions maxRecordsPerPartition kafkaConsumer.pollTimeoutMs " +
		"fetchOffset.numRetries fetchOffset.retryIntervalMs", onlySpeed},
	{methods, "kafka", Inert, csvBasics + " path group.id failOnDataLoss", ignoredBySpark},
	{readers, "kafka", Refused, "assign startingOffsetsByTimestamp* endingOffsets* endingTimestamp", lacking},
}

var jdbcRules = []Rule{
	{"read write", "jdbc", Obeyed, "url dbtable query queryTimeout sessionInitStatement customSchema " +
		"preferTimestampNTZ truncate createTableOptions createTableColumnTypes user password ssl sslmode sslrootcert " +
		"sslcert sslkey currentSchema useSSL serverTimezone connectionTimeZone tinyInt1isBit", ""},
	{"read write", "jdbc", Inert, "partitionColumn lowerBound upperBound numPartitions fetchsize batchsize " +
		"pushDownPredicate pushDownAggregate pushDownLimit pushDownOffset pushDownTableSample", onlySpeed},
	{"read write", "jdbc", Inert, "driver useUnicode allowPublicKeyRetrieval autoReconnect rewriteBatched* " +
		"useCursorFetch useCompression *prepStmt* prepareThreshold tcpKeepAlive defaultFetchSize defaultRowFetchSize " +
		"stringtype useLegacyDatetimeCode permitMysqlScheme characterEncoding=utf8* characterEncoding=utf-8*",
		"it concerns only Java's driver"},
	{"read write", "jdbc", Inert, csvBasics + " path", ignoredBySpark},
	{"read write", "jdbc", Inert, "isolationLevel=NONE isolationLevel=READ_UNCOMMITTED isolationLevel=READ_COMMITTED",
		"a write is one transaction at the server's default level, which is at least that"},
	{"read write", "jdbc", Refused, "isolationLevel", "a write is one transaction at the server's default level"},
	{"read write", "jdbc", Warned, "connectTimeout loginTimeout socketTimeout", "only queryTimeout limits the time"},
	{"read write", "jdbc", Warned, "ApplicationName", "the connection has no name"},
	{"read write", "jdbc", Refused, "*", "a property of a driver may concern security"},
}
