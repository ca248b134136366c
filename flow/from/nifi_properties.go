package from

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Every property that has a value is accounted for in one of three ways:
//
//   - The translation reads it, through processor.text.
//   - The table in this file lists it for the component's type.
//   - Otherwise the import refuses it by name.

// defaults maps property names to their default values in different versions of NiFi, separated by "|". The value ""
// means that the property is not set by default, and "*" that no value is worth a note.
type defaults map[string]string

// propertyRules list the properties of a component that the translation does not read.
type propertyRules struct {
	// irrelevant properties do not change which records arrive where. A value other than the default gets a note.
	irrelevant defaults
	// fixed properties are translated correctly only with one of the listed values.
	fixed defaults
}

func (r propertyRules) with(other propertyRules) propertyRules {
	all := propertyRules{defaults{}, defaults{}}
	for _, x := range []propertyRules{r, other} {
		maps.Copy(all.irrelevant, x.irrelevant)
		maps.Copy(all.fixed, x.fixed)
	}
	return all
}

var (
	localFileRules = propertyRules{fixed: defaults{"Ignore Hidden Files": "true", "Minimum File Age": "0 sec", "Minimum File Size": "0 B"}}

	listingRules = propertyRules{
		irrelevant: defaults{
			"Input Directory Location": "Local", "Include File Attributes": "*", "Target System Timestamp Precision": "auto-detect",
			"et-state-cache": "*", "Entity Tracking State Cache": "*", "et-time-window": "3 hours", "Entity Tracking Time Window": "3 hours",
			"et-node-identifier": "*", "Entity Tracking Node Identifier": "*", "Track Performance": "*", "max-performance-metrics": "*", "Maximum Number of Files to Track": "*",
			"max-operation-time": "*", "Max Disk Operation Time": "*", "max-listing-time": "*", "Max Directory Listing Time": "*",
		},
		fixed: defaults{"et-initial-listing-target": "all", "Entity Tracking Initial Listing Target": "all", "Minimum File Age": "0 sec", "Minimum File Size": "0 B"},
	}

	fetchRules = propertyRules{
		irrelevant: defaults{"Log level when file not found": "*", "fetchfiletransfer-notfound-loglevel": "*", "Log level when permission denied": "*", "Move Destination Directory": "*", "Move Conflict Strategy": "Rename"},
		fixed:      defaults{"File to Fetch": "${absolute.path}/${filename}|${absolute.path}${filename}", "Remote File": "${path}/${filename}"},
	}

	sftpRules = propertyRules{
		irrelevant: defaults{
			"Password": "*", "Private Key Passphrase": "*", "Strict Host Key Checking": "*", "Send Keep Alive On Timeout": "*", "Use Compression": "false",
			"Connection Timeout": "30 sec", "Data Timeout": "30 sec", "Max Selects": "100", "Remote Poll Batch Size": "5000", "Use Natural Ordering": "false",
			"Create Directory": "*", "Disable Directory Listing": "*", "Polling Interval": "60 sec", "Algorithm Negotiation": "DEFAULT",
			"Ciphers Allowed": "", "Key Algorithms Allowed": "", "Key Exchange Algorithms Allowed": "", "Message Authentication Codes Allowed": "",
		},
		fixed: defaults{"Proxy Type": "DIRECT", "Ignore Dotted Files": "true", "follow-symlink": "false"},
	}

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

	s3Rules = propertyRules{
		irrelevant: defaults{
			"Access Key": "*", "Secret Key": "*", "Credentials File": "*", "AWS Credentials Provider service": "*", "SSL Context Service": "",
			"Communications Timeout": "30 secs", "Signer Override": "Default Signature", "use-path-style-access": "*", "use-chunked-encoding": "*",
		},
		fixed: defaults{"Requester Pays": "false"},
	}

	hdfsRules = propertyRules{
		irrelevant: defaults{"Kerberos Relogin Period": "*", "IO Buffer Size": "*", "Additional Classpath Resources": "", "Distributed Cache Service": "*"},
		fixed:      defaults{"Compression codec": "NONE"},
	}

	csvRules = schemaRules.with(propertyRules{fixed: defaults{
		"CSV Format": "custom", "Record Separator": `\n`, "Quote Character": `"`, "Escape Character": `\`, "csvutils-character-set": "UTF-8", "Character Set": "UTF-8",
	}})

	schemaRules = propertyRules{irrelevant: defaults{"Schema Name": "*", "Schema Text": "*", "Schema Registry": "*", "Schema Version": "*", "Schema Branch": "*", "Schema Inference Cache": "*", "Schema Cache": "*", "schema-protocol-version": "*"}}
)

// rulesOf holds the rules of each supported processor and controller service.
var rulesOf = map[string]propertyRules{
	"GetFile":   localFileRules.with(propertyRules{defaults{"Batch Size": "10|1", "Polling Interval": "0 sec"}, defaults{"Keep Source File": "false"}}),
	"ListFile":  listingRules.with(localFileRules),
	"FetchFile": fetchRules,
	"GetSFTP":   sftpRules.with(propertyRules{fixed: defaults{"Delete Original": "true"}}),
	"ListSFTP":  listingRules.with(sftpRules),
	"FetchSFTP": fetchRules.with(sftpRules),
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
	"ListS3": listingRules.with(s3Rules).with(propertyRules{
		irrelevant: defaults{"list-type": "*", "Listing Batch Size": "*", "write-s3-object-tags": "*", "Write Object Tags": "*", "write-s3-user-metadata": "*", "Write User Metadata": "*"},
		fixed:      defaults{"Listing Strategy": "timestamps|entities", "min-age": "0 sec", "Minimum Object Age": "0 sec", "Use Versions": "false"},
	}),
	"FetchS3Object": s3Rules.with(propertyRules{fixed: defaults{"Object Key": "${filename}"}}),
	"GetHDFS": hdfsRules.with(propertyRules{
		irrelevant: defaults{"Polling Interval": "0 sec", "Batch Size": "100"},
		fixed:      defaults{"Keep Source File": "false", "Filter Match Name Only": "true", "Ignore Dotted Files": "true", "Minimum File Age": "0 sec"},
	}),
	"ListHDFS":  hdfsRules,
	"FetchHDFS": hdfsRules.with(propertyRules{fixed: defaults{"HDFS Filename": "${path}/${filename}"}}),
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

	"RouteOnAttribute": {},
	"RouteOnContent":   {defaults{"Content Buffer Size": "1 MB"}, defaults{"Character Set": "UTF-8"}},
	"ExtractText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB", "Enable Unix Lines Mode": "*", "Enable Unicode-aware Case Folding": "*"},
		fixed: defaults{
			"Character Set": "UTF-8", "Enable Canonical Equivalence": "false", "Permit Whitespace and Comments in Pattern": "false",
			"Enable Literal Parsing of the Pattern": "false", "Enable Unicode Predefined Character Classes": "false",
			"extract-text-enable-repeating-capture-group": "false", "Enable repeating capture group": "false", "Enable Repeating Capture Group": "false",
			"extract-text-enable-named-groups": "false", "Enable named group support": "false", "Enable Named Group Support": "false",
		},
	},
	"AttributesToJSON":  {defaults{"Include Core Attributes": "*", "Pretty Print": "false"}, defaults{"JSON Handling Strategy": "ESCAPED"}},
	"RetryFlowFile":     {irrelevant: defaults{"Retry Attribute": "*", "Penalize Retries": "true", "Fail on Non-numerical Overwrite": "*", "Reuse Mode": "*"}},
	"UpdateRecord":      {},
	"ConvertAvroToJSON": {},
	"SplitAvro":         {defaults{"Transfer Metadata": "*"}, defaults{"Split Strategy": "Record", "Output Size": "1", "Output Strategy": "Datafile"}},
	"ConvertJSONToSQL":  insertRules.with(propertyRules{defaults{"JDBC Connection Pool": "*"}, defaults{"jts-sql-param-attr-prefix": "sql"}}),
	"EvaluateJsonPath": {
		irrelevant: defaults{"Return Type": "auto-detect|json", "Max String Length": "20 MB"},
		fixed:      defaults{"Null Value Representation": "empty string"},
	},
	"UpdateAttribute": {
		irrelevant: defaults{"Stateful Variables Initial Value": "*", "Cache Value Lookup Cache Size": "*", "canonical-value-lookup-cache-size": "*"},
		fixed:      defaults{"Store State": "Do not store state"},
	},
	"SplitJson": {irrelevant: defaults{"Null Value Representation": "empty string", "Max String Length": "20 MB"}},
	"SplitText": {
		irrelevant: defaults{"Remove Trailing Newlines": "true"},
		fixed:      defaults{"Line Split Count": "1", "Header Line Count": "0"},
	},
	"SplitRecord": {fixed: defaults{"Records Per Split": "1"}},
	"ReplaceText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB", "Text to Prepend": "*", "Text to Append": "*"},
		fixed:      defaults{"Character Set": "UTF-8", "Line-by-Line Evaluation Mode": "All"},
	},
	"MergeContent": {
		irrelevant: defaults{
			"Attribute Strategy": "*", "Correlation Attribute Name": "", "mergecontent-metadata-strategy": "*", "Metadata Strategy": "*", "Compression Level": "*", "Keep Path": "*", "Tar Modified Time": "*",
			"Minimum Number of Entries": "*", "Maximum Number of Entries": "*", "Minimum Group Size": "*", "Maximum Group Size": "*", "Max Bin Age": "*", "Maximum number of Bins": "*", "FlowFile Insertion Strategy": "*",
		},
		fixed: defaults{"Merge Strategy": "Bin-Packing Algorithm", "Merge Format": "Binary Concatenation", "Delimiter Strategy": "Do Not Use Delimiters|Text|Filename"},
	},
	"MergeRecord": {
		irrelevant: defaults{
			"Attribute Strategy": "*", "Correlation Attribute Name": "", "min-records": "*", "Minimum Number of Records": "*", "max-records": "*", "Maximum Number of Records": "*",
			"min-bin-size": "*", "Minimum Bin Size": "*", "max-bin-size": "*", "Maximum Bin Size": "*", "Max Bin Age": "*", "max.bin.count": "*", "Maximum Number of Bins": "*",
		},
		fixed: defaults{"Merge Strategy": "Bin-Packing Algorithm"},
	},
	"ConvertRecord": {irrelevant: defaults{"Include Zero Record FlowFiles": "*"}},
	"QueryRecord": {irrelevant: defaults{
		"include-zero-record-flowfiles": "*", "Include Zero Record FlowFiles": "*", "cache-schema": "*",
		"dbf-default-precision": "10", "Default Decimal Precision": "10", "dbf-default-scale": "0", "Default Decimal Scale": "0",
	}},
	"JoltTransformJSON": {
		irrelevant: defaults{"jolt-custom-class": "", "jolt-custom-modules": "", "Max String Length": "20 MB", "Pretty Print": "false", "Transform Cache Size": "*", "Retain Unicode Escape Sequences": "*"},
		fixed:      defaults{"JSON Source": "FLOW_FILE"},
	},

	"PublishKafka":       publishRules,
	"PublishKafkaRecord": publishRules,
	"PutFile":            {irrelevant: defaults{"Conflict Resolution Strategy": "*", "Create Missing Directories": "true"}, fixed: defaults{"Maximum File Count": "-1"}},
	"PutSFTP": sftpRules.with(propertyRules{
		irrelevant: defaults{"Batch Size": "500", "Dot Rename": "*", "Temporary Filename": "", "Conflict Resolution": "*", "Reject Zero-Byte Files": "true"},
	}),
	"PutS3Object": s3Rules.with(propertyRules{
		irrelevant: defaults{
			"Multipart Threshold": "*", "Multipart Part Size": "*", "Multipart Upload AgeOff Interval": "*", "Multipart Upload Max Age Threshold": "*",
			"s3-temporary-directory-multipart": "*", "Temporary Directory Multipart State": "*", "s3-object-remove-tags-prefix": "*", "Remove Tag Prefix": "*", "Content Type": "",
		},
		fixed: defaults{
			"Storage Class": "Standard", "Server Side Encryption": "None", "Resource Transfer Source": "FLOWFILE_CONTENT", "Owner": "${s3.owner}", "Canned ACL": "${s3.permissions.cannedacl}",
			"FullControl User List": "${s3.permissions.full.users}", "Read Permission User List": "${s3.permissions.read.users}", "Write Permission User List": "${s3.permissions.write.users}",
			"Read ACL User List": "${s3.permissions.readacl.users}", "Write ACL User List": "${s3.permissions.writeacl.users}",
		},
	}),
	"PutHDFS": hdfsRules.with(propertyRules{
		irrelevant: defaults{"Conflict Resolution Strategy": "fail|replace|ignore", "Writing Strategy": "*", "Block Size": "", "Replication": "", "Ignore Locality": "*"},
		fixed:      defaults{"Resource Transfer Source": "FLOWFILE_CONTENT", "Append Mode": "DEFAULT"},
	}),
	"PutDatabaseRecord":    insertRules,
	"PutSQL":               insertRules.with(propertyRules{irrelevant: defaults{"Support Fragmented Transactions": "*", "Transaction Timeout": "", "Batch Size": "*", "Obtain Generated Keys": "*"}}),
	"PutElasticsearchHttp": elasticRules,
	"PutElasticsearchJson": elasticRules,
	"LogAttribute":         {},
	"LogMessage":           {},

	"JsonTreeReader": schemaRules.with(propertyRules{
		irrelevant: defaults{"Max String Length": "20 MB", "Schema Application Strategy": "*"},
		fixed:      defaults{"Allow Comments": "false"},
	}),
	"JsonRecordSetWriter": schemaRules.with(propertyRules{
		irrelevant: defaults{"Pretty Print JSON": "false", "Compression Level": "*", "Allow Scientific Notation": "*"},
		fixed: defaults{
			"Schema Write Strategy": "no-schema|full-schema-attribute|schema-name", "Compression Format": "none",
			"suppress-nulls": "never-suppress", "Suppress Null Values": "never-suppress",
		},
	}),
	"CSVReader": csvRules.with(propertyRules{
		irrelevant: defaults{"csv-reader-csv-parser": "*", "CSV Parser": "*", "csvutils-allow-duplicate-header-names": "*", "Allow Duplicate Header Names": "*"},
		fixed:      defaults{"ignore-csv-header": "false", "Ignore CSV Header Column Names": "false", "Trim double quote": "true"},
	}),
	"CSVRecordSetWriter": csvRules.with(propertyRules{
		irrelevant: defaults{"CSV Writer": "*", "Trim Fields": "false"},
		fixed:      defaults{"Schema Write Strategy": "no-schema|full-schema-attribute|schema-name", "Value Separator": ",", "Quote Mode": "MINIMAL", "Include Trailing Delimiter": "false"},
	}),
	"AvroRecordSetWriter":     schemaRules.with(propertyRules{defaults{"Cache Size": "*", "Encoder Pool Size": "*", "Compression Format": "*"}, defaults{"Schema Write Strategy": "avro-embedded"}}),
	"AvroReader":              schemaRules.with(propertyRules{defaults{"Cache Size": "*"}, defaults{"Schema Access Strategy": "embedded-avro-schema"}}),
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

var (
	separators = regexp.MustCompile(`[ ._-]`)
	timeUnit   = regexp.MustCompile(`^(\d+(?:milli|s|min|hour|day))(?:ec|econd|ute)?s?$`)
)

// canonical removes the differences in spelling between versions of NiFi, such as "schema-name" and "Schema Name".
func canonical(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "") }

// find returns the values that are listed for a property.
func (d defaults) find(name string) (values []string, ok bool) {
	for key, text := range d {
		if canonical(key) == canonical(name) {
			return strings.Split(text, "|"), true
		}
	}
	return nil, false
}

// oneOf reports whether a value is one of some others, however it spells a word or a unit of time.
func oneOf(value string, values []string) bool {
	plain := func(text string) string {
		return timeUnit.ReplaceAllString(strings.ToLower(strings.ReplaceAll(text, " ", "")), "$1")
	}
	return slices.ContainsFunc(values, func(v string) bool { return v == "*" || plain(v) == plain(value) })
}

// listed reports whether the rules have a property under exactly this name. Names that users choose can be similar.
func (r propertyRules) listed(name string) bool {
	_, irrelevant := r.irrelevant[name]
	_, fixed := r.fixed[name]
	return irrelevant || fixed
}

// checkProperties accounts for the properties that the translation did not read. A refusal does not show the value,
// which may be a credential.
func (p *processor) checkProperties() {
	rules := rulesOf[p.family()]
	for _, name := range p.unread() {
		value := p.props[name].Value
		usual, irrelevant := rules.irrelevant.find(name)
		allowed, fixed := rules.fixed.find(name)
		switch {
		case value == "", irrelevant && oneOf(value, usual):
		case irrelevant:
			p.n.note(p.spotOf(name), "%s, %s = %s has no effect in a flow", p.name, name, value)
		case !fixed:
			p.fault(name, "this property has no counterpart in a flow: remove it from a copy of the definition, and add its effect to the imported flow by hand")
		case !oneOf(p.text("", name), allowed):
			p.fault(name, "only the value %s can be translated", strings.Join(allowed, " or "))
		}
	}
}
