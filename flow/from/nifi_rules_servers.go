package from

var (
	// Wrong credentials or certificates cannot change the data: the connection fails.
	kafkaClientRules = propertyRules{
		irrelevant: defaults{
			"sasl.password": "*", "sasl.kerberos.service.name": "", "sasl.token.auth": "false", "aws.profile.name": "", "SSL Context Service": "",
			"kerberos-credentials-service": "", "kerberos-user-service": "", "client.id": "", "Communications Timeout": "60 secs", "default.api.timeout.ms": "60 sec",
			"max.poll.records": "10000", "ack.wait.time": "5 secs", "max.block.ms": "5 sec", "isolation.level": "read_committed",
			"message-header-encoding": "*", "Header Encoding": "*",
		},
		fixed: defaults{"Key Attribute Encoding": "utf-8", "Kafka Key Attribute Encoding": "utf-8"},
	}

	consumeRules = kafkaClientRules.with(propertyRules{
		irrelevant: defaults{
			"group.id": "*", "max-uncommit-offset-wait": "1 secs", "Max Uncommitted Time": "1 sec|100 ms|100 millis", "Max Uncommitted Size": "", "Commit Offsets": "true",
			"honor-transactions": "true", "separate-by-key": "*", "header-name-regex": "*", "Header Name Pattern": "*", "Key Format": "*",
		},
		fixed: defaults{"Processing Strategy": "FLOW_FILE|RECORD", "Output Strategy": "USE_VALUE", "Schema Conflict Resolution": "CREATE_NEW_FLOWFILE"},
	})

	publishRules = kafkaClientRules.with(propertyRules{
		irrelevant: defaults{
			"acks": "*", "use-transactions": "*", "Transactions Enabled": "*", "Transactional ID Prefix": "", "Failure Strategy": "Route to Failure",
			"max.request.size": "1 MB", "compression.type": "none",
		},
		fixed: defaults{"partitioner.class": "org.apache.kafka.clients.producer.internals.DefaultPartitioner", "Publish Strategy": "USE_VALUE", "Record Metadata Strategy": "FROM_PROPERTIES|USE_CONFIGURED_VALUES|Use Configured Values"},
	})

	listenerRules = propertyRules{
		irrelevant: defaults{
			"Local Network Interface": "", "Receive Buffer Size": "65507 B", "Max Size of Message Queue": "10000", "Max Size of Socket Buffer": "1 MB",
			"Max Number of TCP Connections": "2", "Worker Threads": "2", "Max Number of Worker Threads": "2", "Max Batch Size": "1", "Parse Messages": "*", "Client Auth": "*",
			"Socket Keep Alive": "false", "Pool Receive Buffers": "*", "idle-timeout": "0 secs", "Idle Connection Timeout": "0 secs|60 sec",
		},
		fixed: defaults{"Character Set": "UTF-8", "Message Delimiter": `\n`, "Batching Message Delimiter": `\n`},
	}

	tableRules = propertyRules{
		irrelevant: defaults{
			"Max Wait Time": "0 seconds", "Fetch Size": "0", "qdbt-max-rows": "0", "Max Rows Per Flow File": "0", "qdbt-output-batch-size": "0", "Output Batch Size": "0",
			"qdbt-max-frags": "0", "Maximum Number of Fragments": "0", "Transaction Isolation Level": "", "Set Auto Commit": "false",
			"dbf-user-logical-types": "false", "Use Avro Logical Types": "false", "dbf-default-precision": "10", "Default Decimal Precision": "10", "dbf-default-scale": "0", "Default Decimal Scale": "0",
		},
		fixed: defaults{"dbf-normalize": "false", "qdbtr-normalize": "false", "Normalize Table/Column Names": "false", "Normalize Table and Column Names": "false", "compression-format": "none"},
	}

	elasticRules = propertyRules{
		irrelevant: defaults{
			"put-es-batch-size": "100", "put-es-json-batch-size": "100", "put-es-record-batch-size": "100", "Batch Size": "100", "Max JSON Field String Length": "*",
			"elasticsearch-http-response-timeout": "15 secs", "elasticsearch-http-connect-timeout": "5 secs",
			"put-es-record-log-error-responses": "*", "Log Error Responses": "*", "put-es-not_found-is-error": "*", `Treat "Not Found" as Success`: "*",
			"put-es-json-error-documents": "false", "put-es-output-error-responses": "false", "Output Error Responses": "false",
		},
		fixed: defaults{"put-es-type": "_doc", "el-rest-type": "_doc", "Type": "_doc", "Character Set": "UTF-8", "put-es-json-charset": "UTF-8", "put-es-json-scripted-upsert": "false", "Scripted Upsert": "false"},
	}

	queryRules = tableRules.with(propertyRules{
		irrelevant: defaults{"esql-max-rows": "0", "esql-output-batch-size": "0", "esql-fetch-size": "0", "esql-auto-commit": "*", "Set Auto Commit": "*", "Content Output Strategy": "*"},
		fixed:      defaults{"esqlrecord-normalize": "false"},
	})

	legacyHTTPRules = propertyRules{irrelevant: defaults{
		"URL": "*", "Username": "*", "Password": "*", "Connection Timeout": "30 sec", "Data Timeout": "30 sec", "User Agent": "", "SSL Context Service": "",
	}}

	mqttRules = propertyRules{irrelevant: defaults{
		"Client ID": "*", "Session state": "*", "Session Expiry Interval": "*", "MQTT Specification Version": "*", "Quality of Service(QoS)": "*", "Quality of Service": "*",
		"Connection Timeout (seconds)": "30", "Keep Alive Interval (seconds)": "60", "Max Queue Size": "*", "add-attributes-as-fields": "*", "SSL Context Service": "",
		"Last Will Retain": "*", "Last Will QoS Level": "*",
	}}

	insertRules = propertyRules{
		irrelevant: defaults{
			"put-db-record-unmatched-column-behavior": "*", "Unmatched Column Behavior": "*", "put-db-record-update-keys": "*", "Update Keys": "*", "Table Schema Cache Size": "*",
			"put-db-record-quoted-identifiers": "*", "jts-quoted-identifiers": "*", "Quote Column Identifiers": "*",
			"put-db-record-quoted-table-identifiers": "false", "jts-quoted-table-identifiers": "false", "Quote Table Identifiers": "false",
			"put-db-record-query-timeout": "0 seconds", "Max Wait Time": "0 seconds", "put-db-record-max-batch-size": "*", "put-db-record-batch-size": "*", "Maximum Batch Size": "*",
			"put-db-record-allow-multiple-statements": "*", "Allow Multiple SQL Statements": "*", "Database Session AutoCommit": "*",
		},
		fixed: defaults{
			"put-db-record-translate-field-names": "true", "Translate Field Names": "true", "Column Name Translation Strategy": "REMOVE_UNDERSCORE",
			"put-db-record-binary-format": "UTF-8|Base64", "Binary String Format": "UTF-8|Base64", "Rollback On Failure": "false",
		},
	}
)

// serverComponents holds the rules of the components for brokers, databases and other servers, and of the control of a flow.
var serverComponents = map[string]propertyRules{
	"TailFile": {
		irrelevant: defaults{
			"State File": "*", "File Location": "Local", "State Location": "Local", "tailfile-recursive-lookup": "*", "Recursive lookup": "*", "tail-base-directory": "*", "Base Directory": "*",
			"tailfile-lookup-frequency": "10 minutes", "Lookup frequency": "10 minutes", "tailfile-maximum-age": "24 hours", "Maximum age": "24 hours",
			"tailfile-post-rollover-tail-period": "0 sec", "Post-Rollover Tail Period": "0 sec", "Pre-Allocated Buffer Size": "65536 B", "max-buffer-length": "64 KB", "Max Buffer Size": "64 KB",
		},
		fixed: defaults{"reread-on-nul": "false", "Reread when NUL encountered": "false", "Input Delimiter": `\n`},
	},
	"ConsumeKafka":       consumeRules,
	"ConsumeKafkaRecord": consumeRules,
	"ListenHTTP": {
		irrelevant: defaults{
			"health-check-port": "", "Listening Port for Health Check Requests": "", "Return Code": "200", "Max Data to Receive per Second": "", "Max Unconfirmed Flowfile Time": "60 secs",
			"Multipart Request Max Size": "1 MB", "Multipart Read Buffer Size": "512 KB", "max-thread-pool-size": "200", "Maximum Thread Pool Size": "200",
			"HTTP Protocols": "*", "Request Header Maximum Size": "8 KB", "HTTP Headers to receive as Attributes (Regex)": "*", "HTTP Headers for Attributes": "*",
		},
		fixed: defaults{"Authorized DN Pattern": ".*", "Authorized Subject DN Pattern": ".*", "Authorized Issuer DN Pattern": ".*", "Client Authentication": "AUTO|NONE"},
	},
	"ListenSyslog": listenerRules,
	"ListenTCP":    listenerRules,
	"ListenUDP":    listenerRules,
	"ExecuteProcess": {
		irrelevant: defaults{"Batch Duration": "", "Output MIME type": "*"},
		fixed:      defaults{"Redirect Error Stream": "false"},
	},
	"QueryDatabaseTable":       tableRules,
	"QueryDatabaseTableRecord": tableRules,
	"GenerateFlowFile":         {fixed: defaults{"character-set": "UTF-8", "Character Set": "UTF-8"}},
	"ExecuteSQL":               queryRules,
	"ExecuteSQLRecord":         queryRules,
	"InvokeHTTP": {
		irrelevant: defaults{
			"Connection Timeout": "5 secs|30 secs", "Socket Connect Timeout": "5 secs", "Read Timeout": "15 secs", "Socket Read Timeout": "15 secs", "Socket Write Timeout": "15 secs",
			"Idle Timeout": "5 mins", "Socket Idle Timeout": "5 mins", "max-idle-connections": "5", "Socket Idle Connections": "5", "disable-http2": "false", "HTTP/2 Disabled": "false",
			"Proxy Type": "*", "SSL Context Service": "", "Useragent": "", "Request User-Agent": "", "Include Date Header": "*", "Request Date Header Enabled": "*",
			"Use Chunked Encoding": "*", "Request Chunked Transfer-Encoding Enabled": "*", "Content-Encoding": "DISABLED", "Request Content-Encoding": "DISABLED",
			"set-form-filename": "*", "Request Multipart Form-Data Filename Enabled": "*", "flow-file-naming-strategy": "RANDOM", "Response FlowFile Naming Strategy": "RANDOM",
			"etag-max-cache-size": "*", "Response Cache Size": "*", "Max Length To Put In Attribute": "*", "Response Body Attribute Size": "*",
			`Penalize on "No Retry"`: "*", "Request Failure Penalization Enabled": "*", "OAuth2 Access Token Refresh Strategy": "*",
			"Add Response Headers to Request": "*", "Response Header Request Attributes Enabled": "*", "Response Header Request Attributes Prefix": "*",
		},
		fixed: defaults{
			"send-message-body": "true", "Request Body Enabled": "true",
			"use-etag": "false", "Response Cache Enabled": "false", "cookie-strategy": "DISABLED", "Response Cookie Strategy": "DISABLED",
			"Follow Redirects": "true", "Response Redirects Enabled": "true", "Always Output Response": "false", "Response Generation Required": "false",
			"ignore-response-content": "false", "Response Body Ignored": "false", "Digest Authentication": "false", "Request Digest Authentication Enabled": "false",
		},
	},
	"GetHTTP": legacyHTTPRules.with(propertyRules{irrelevant: defaults{"Filename": "", "Follow Redirects": "true", "redirect-cookie-policy": "default"}}),
	"PostHTTP": legacyHTTPRules.with(propertyRules{
		irrelevant: defaults{"Max Batch Size": "*", "Use Chunked Encoding": "*", "Max Data to Post per Second": ""},
		fixed:      defaults{"Send as FlowFile": "false", "Compression Level": "0"},
	}),
	"StandardOauth2AccessTokenProvider": {irrelevant: defaults{
		"Client Secret": "*", "Client Authentication Strategy": "*", "Refresh Window": "*", "Default Expiration Time": "*", "HTTP Protocols": "*", "SSL Context Service": "",
	}},
	"HandleHttpRequest": {irrelevant: defaults{
		"Hostname": "", "Default URL Character Set": "*", "Container Queue Size": "50", "Multipart Request Max Size": "1 MB", "Multipart Read Buffer Size": "*",
		"HTTP Protocols": "*", "parameters-to-attributes": "*", "Maximum Threads": "200", "Request Header Maximum Size": "8 KB", "Client Authentication": "No Authentication",
	}},
	"HandleHttpResponse":     {irrelevant: defaults{"HTTP Context Map": "*"}},
	"StandardHttpContextMap": {irrelevant: defaults{"Request Expiration": "*", "Maximum Outstanding Requests": "*"}},
	"GenerateTableFetch": tableRules.with(propertyRules{irrelevant: defaults{
		"gen-table-fetch-partition-size": "*", "Partition Size": "*", "gen-table-custom-orderby-column": "", "Custom ORDER BY Column": "",
	}, fixed: defaults{"gen-table-output-flowfile-on-zero-results": "false", "Output Empty FlowFile on Zero Results": "false"}}),
	"GetKafka": {
		irrelevant: defaults{
			"Zookeeper Commit Frequency": "*", "Message Demarcator": "*", "Client Name": "*", "Group ID": "*", "Kafka Communications Timeout": "30 secs", "ZooKeeper Communications Timeout": "*",
		},
		fixed: defaults{"Batch Size": "1"},
	},
	"PutKafka": {
		irrelevant: defaults{
			"Delivery Guarantee": "*", "Max Buffer Size": "5 MB", "Max Record Size": "1 MB", "Communications Timeout": "30 secs", "Async Batch Size": "*",
			"Queue Buffering Max Time": "*", "Compression Codec": "none", "Client Name": "*",
		},
		fixed: defaults{"Partition Strategy": "Round Robin|Random Robin"},
	},
	"ConsumeMQTT":             mqttRules,
	"PublishMQTT":             mqttRules,
	"DuplicateFlowFile":       {},
	"ControlRate":             {irrelevant: defaults{"Rate Controlled Attribute": "*", "Maximum Data Rate": "*", "Maximum FlowFile Rate": "*"}, fixed: defaults{"Rate Exceeded Strategy": "Hold FlowFile"}},
	"DistributeLoad":          {fixed: defaults{"Distribution Strategy": "round robin|next available"}},
	"UpdateCounter":           {irrelevant: defaults{"Counter Name": "*", "Delta": "*"}},
	"RetryFlowFile":           {irrelevant: defaults{"Retry Attribute": "*", "Penalize Retries": "true", "Fail on Non-numerical Overwrite": "*", "Reuse Mode": "*"}},
	"ConvertJSONToSQL":        insertRules.with(propertyRules{defaults{"JDBC Connection Pool": "*"}, defaults{"jts-sql-param-attr-prefix": "sql"}}),
	"PublishKafka":            publishRules,
	"PublishKafkaRecord":      publishRules,
	"PutDatabaseRecord":       insertRules,
	"PutSQL":                  insertRules.with(propertyRules{irrelevant: defaults{"Support Fragmented Transactions": "*", "Transaction Timeout": "", "Batch Size": "*", "Obtain Generated Keys": "*"}}),
	"PutElasticsearchHttp":    elasticRules,
	"PutElasticsearchJson":    elasticRules,
	"LogAttribute":            {},
	"LogMessage":              {},
	"Kafka3ConnectionService": kafkaClientRules,
	"DBCPConnectionPool": {irrelevant: defaults{
		"Database Driver Class Name": "*", "Database Driver Locations": "*", "Password": "*", "Password Source": "PASSWORD", "Max Wait Time": "500 millis", "Max Total Connections": "8", "Validation query": "*",
		"dbcp-min-idle-conns": "*", "Minimum Idle Connections": "*", "dbcp-max-idle-conns": "*", "Maximum Idle Connections": "*", "dbcp-max-conn-lifetime": "*", "Maximum Connection Lifetime": "*",
		"dbcp-time-between-eviction-runs": "*", "Time Between Eviction Runs": "*", "dbcp-min-evictable-idle-time": "*", "Minimum Evictable Idle Time": "*",
		"dbcp-soft-min-evictable-idle-time": "*", "Soft Minimum Evictable Idle Time": "*",
	}},
	"HikariCPConnectionPool": {irrelevant: defaults{
		"hikaricp-driver-classname": "*", "hikaricp-driver-locations": "*", "hikaricp-password": "*", "hikaricp-max-wait-time": "*", "hikaricp-max-total-conns": "*",
		"hikaricp-validation-query": "*", "hikaricp-min-idle-conns": "*", "hikaricp-max-conn-lifetime": "*",
	}},
	"ElasticSearchClientServiceImpl": {
		irrelevant: defaults{
			"el-cs-connect-timeout": "*", "Connect timeout": "*", "el-cs-socket-timeout": "*", "Read Timeout": "*", "el-cs-retry-timeout": "*", "el-cs-ssl-context-service": "", "SSL Context Service": "",
			"el-cs-enable-compression": "*", "Enable Compression": "*", "el-cs-send-meta-header": "*", "Send Meta Header": "*", "el-cs-strict-deprecation": "*", "Strict Deprecation": "*",
			"el-cs-node-selector": "*", "Node Selector": "*", "el-cs-sniff-cluster-nodes": "false", "Sniff Cluster Nodes": "false", "el-cs-sniff-failure": "*", "Sniff on Failure": "*",
			"el-cs-sniffer-interval": "*", "Sniffer Interval": "*", "el-cs-sniffer-request-timeout": "*", "Sniffer Request Timeout": "*", "el-cs-sniffer-failure-delay": "*", "Sniffer Failure Delay": "*",
			"el-cs-suppress-nulls": "*", "Suppress Null and Empty Values": "*", "Authorization Scheme": "NONE|BASIC",
		},
		fixed: defaults{"el-cs-charset": "UTF-8", "Charset": "UTF-8"},
	},
}
