package from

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

	ftpRules = sftpRules.with(propertyRules{
		irrelevant: defaults{"Connection Mode": "Passive", "Internal Buffer Size": "*", "ftp-use-utf8": "*", "Use UTF-8 Encoding": "*"},
		fixed:      defaults{"Transfer Mode": "Binary"},
	})

	uploadRules = propertyRules{irrelevant: defaults{"Batch Size": "500", "Dot Rename": "*", "Temporary Filename": "", "Conflict Resolution": "*", "Reject Zero-Byte Files": "true"}}

	parquetRules = schemaRules.with(propertyRules{irrelevant: defaults{
		"Cache Size": "*", "Compression Type": "SNAPPY", "Row Group Size": "", "Page Size": "", "Dictionary Page Size": "", "Max Padding Size": "", "Enable Dictionary Encoding": "",
		"Enable Validation": "", "Writer Version": "", "Avro Write Old List Structure": "*", "Avro Add List Element Records": "*", "Avro Read Compatibility": "*",
	}})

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
		"Record Separator": `\n|\r\n`, "Quote Character": `"`, "Escape Character": `\`, "csvutils-character-set": "UTF-8", "Character Set": "UTF-8",
	}})

	schemaRules = propertyRules{irrelevant: defaults{"Schema Name": "*", "Schema Text": "*", "Schema Registry": "*", "Schema Version": "*", "Schema Branch": "*", "Schema Inference Cache": "*", "Schema Cache": "*", "schema-protocol-version": "*"}}
)

// fileComponents holds the rules of the components for files and records.
var fileComponents = map[string]propertyRules{
	"GetFile":   localFileRules.with(propertyRules{irrelevant: defaults{"Batch Size": "10|1", "Polling Interval": "0 sec"}}),
	"ListFile":  listingRules.with(localFileRules),
	"FetchFile": fetchRules,
	"GetSFTP":   sftpRules,
	"GetFTP":    ftpRules,
	"ListFTP":   listingRules.with(ftpRules),
	"FetchFTP":  fetchRules.with(ftpRules),
	"ListSFTP":  listingRules.with(sftpRules),
	"FetchSFTP": fetchRules.with(sftpRules),
	"ListS3": listingRules.with(s3Rules).with(propertyRules{
		irrelevant: defaults{"list-type": "*", "Listing Batch Size": "*", "write-s3-object-tags": "*", "Write Object Tags": "*", "write-s3-user-metadata": "*", "Write User Metadata": "*"},
		fixed:      defaults{"Listing Strategy": "timestamps|entities", "min-age": "0 sec", "Minimum Object Age": "0 sec", "Use Versions": "false"},
	}),
	"FetchS3Object": s3Rules.with(propertyRules{fixed: defaults{"Object Key": "${filename}"}}),
	"GetHDFS": hdfsRules.with(propertyRules{
		irrelevant: defaults{"Polling Interval": "0 sec", "Batch Size": "100"},
		fixed:      defaults{"Keep Source File": "false", "Filter Match Name Only": "true", "Ignore Dotted Files": "true", "Minimum File Age": "0 sec"},
	}),
	"ListHDFS":          hdfsRules,
	"FetchHDFS":         hdfsRules.with(propertyRules{fixed: defaults{"HDFS Filename": "${path}/${filename}"}}),
	"UpdateRecord":      {},
	"ConvertAvroToJSON": {},
	"SplitAvro":         {defaults{"Transfer Metadata": "*"}, defaults{"Split Strategy": "Record", "Output Strategy": "Datafile"}},
	"SplitText": {
		irrelevant: defaults{"Remove Trailing Newlines": "true"},
	},
	"SplitRecord": {},
	"ValidateRecord": schemaRules.with(propertyRules{
		irrelevant: defaults{"Maximum Validation Details Length": "*"},
		fixed:      defaults{"Allow Extra Fields": "true", "Strict Type Checking": "true", "coerce-types": "false", "Force Types From Reader's Schema": "false"},
	}),
	"CompressContent": {irrelevant: defaults{"Compression Level": "*"}},
	"MergeContent": {
		irrelevant: defaults{
			"Attribute Strategy": "*", "mergecontent-metadata-strategy": "*", "Metadata Strategy": "*", "Compression Level": "*", "Keep Path": "*", "Tar Modified Time": "*",
			"Minimum Number of Entries": "*", "Maximum Number of Entries": "*", "Minimum Group Size": "*", "Maximum Group Size": "*", "Max Bin Age": "*", "Maximum number of Bins": "*", "FlowFile Insertion Strategy": "*",
		},
		fixed: defaults{"Merge Strategy": "Bin-Packing Algorithm", "Delimiter Strategy": "Do Not Use Delimiters|Text|Filename"},
	},
	"MergeRecord": {
		irrelevant: defaults{
			"Attribute Strategy": "*", "min-records": "*", "Minimum Number of Records": "*", "max-records": "*", "Maximum Number of Records": "*",
			"min-bin-size": "*", "Minimum Bin Size": "*", "max-bin-size": "*", "Maximum Bin Size": "*", "Max Bin Age": "*", "max.bin.count": "*", "Maximum Number of Bins": "*",
		},
		fixed: defaults{"Merge Strategy": "Bin-Packing Algorithm"},
	},
	"ConvertRecord": {irrelevant: defaults{"Include Zero Record FlowFiles": "*"}},
	"QueryRecord": {irrelevant: defaults{
		"include-zero-record-flowfiles": "*", "Include Zero Record FlowFiles": "*", "cache-schema": "*",
		"dbf-default-precision": "10", "Default Decimal Precision": "10", "dbf-default-scale": "0", "Default Decimal Scale": "0",
	}},
	"PutFile":                {irrelevant: defaults{"Conflict Resolution Strategy": "*", "Create Missing Directories": "true"}, fixed: defaults{"Maximum File Count": "-1"}},
	"PutSFTP":                sftpRules.with(uploadRules),
	"PutFTP":                 ftpRules.with(uploadRules),
	"PutParquet":             hdfsRules.with(parquetRules).with(propertyRules{irrelevant: defaults{"overwrite": "false", "Overwrite Files": "false", "Remove CRC Files": "*"}}),
	"ParquetReader":          parquetRules,
	"ParquetRecordSetWriter": parquetRules.with(propertyRules{fixed: defaults{"Schema Write Strategy": "no-schema|full-schema-attribute|schema-name"}}),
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
		fixed:      defaults{"Trim double quote": "true"},
	}),
	"CSVRecordSetWriter": csvRules.with(propertyRules{
		irrelevant: defaults{"CSV Writer": "*"},
		fixed:      defaults{"Schema Write Strategy": "no-schema|full-schema-attribute|schema-name", "Quote Mode": "MINIMAL", "Include Trailing Delimiter": "false"},
	}),
	"AvroRecordSetWriter": schemaRules.with(propertyRules{defaults{"Cache Size": "*", "Encoder Pool Size": "*", "Compression Format": "*"}, defaults{"Schema Write Strategy": "avro-embedded"}}),
	"AvroReader":          schemaRules.with(propertyRules{defaults{"Cache Size": "*"}, defaults{"Schema Access Strategy": "embedded-avro-schema"}}),
}
