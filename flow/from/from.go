// Package from makes flows of the files that users of other programs have: the properties of a Flume
// agent, and the flow definitions of NiFi.
//
// What a file says and a flow cannot do is a fault, with its line. Settings that do not change the records,
// and those that Flume itself ignores, are notes.
//
// Concurrency: all functions may be called at once. Durability: none.
//
// Its tests are the files from_*_test.go of flow/flowjob, with which it shares a test binary.
//
// # What the NiFi import translates
//
// go test ./flow/flowjob ./flow/nifi/... compares the translations with recorded results of NiFi 1.28.1.
//
// The following rules decide what the import translates. Anything else becomes a placeholder. The second of a CRON
// schedule must be 0, unless it runs every few seconds all day, and it cannot have years, W or L-3. HTTP processors can
// use basic authentication or OAuth 2.0 client credentials. A JDBC serverTimezone other than UTC is noted for a source,
// and gets a placeholder for a sink.
//
// What has no equivalent, such as a script, MongoDB or email, becomes a placeholder with the processor's name and the
// reason. Steps after it are suggestions: they read unknown attributes from columns of the same names, and text from
// line.
//
// Remote process groups, cycles other than a retry, parameters without a value, and a whole file that is sent as one
// message become placeholders too. Disabled processors, tuning, FlowFile expiration and prioritizers are left out with
// a note.
//
// Bad records go to the sink that the failure relationship leads to, or else to the Delta table refused/FLOW. They are
// dropped only where NiFi auto-terminates the failure of EvaluateJsonPath or SplitJson. If a flow reads JSON files and
// failure leads nowhere, a bad record stops it, because NiFi might have read that record. A note says so in both cases.
//
// A flow has one dead-letter output. Failures that are processed further, or that go to sinks with different settings,
// get a placeholder.
//
// # Paths of a NiFi graph
//
//   - An output port that leaves the file, or an UpdateAttribute that leads nowhere else: files in queued/FLOW.
//   - A funnel without an exit, or a disabled processor: The same, if nothing else gets that data. Otherwise a note.
//   - A processor that terminates its output: blackhole.
//   - LogAttribute, LogMessage: console.
//
// original and success carry a processor's input after it has succeeded. Processors there that only log are left out.
//
//   - Original of InvokeHTTP: As the rows whose request succeeded.
//   - original of SplitText, MergeContent and SplitJson: As a branch.
//   - original of others: If failure leads to the same places.
//   - success of a sink: If only files and ports follow, and the sink writes files or sends failure there too.
//
// # NiFi's sources
//
//   - GenerateFlowFile. Becomes: timer. Restrictions: Custom or random text. With Expression Language, a batch has at
//     most 1,000 records.
//   - TailFile. Becomes: tail.
//   - ConsumeKafka, ConsumeKafkaRecord, GetKafka. Becomes: kafka. Restrictions: No topic patterns. For GetKafka, you
//     name the brokers.
//   - ConsumeMQTT. Becomes: mqtt. Restrictions: One broker with MQTT 5. No record reader or demarcator.
//   - ListenHTTP. Becomes: webhook.
//   - HandleHttpRequest. Becomes: webhook. Restrictions: One HandleHttpResponse must get the unchanged request, with a
//     status from 200 to 204 and no headers.
//   - ListenSyslog, ListenTCP, ListenUDP. Becomes: lines.
//   - ExecuteProcess. Becomes: exec.
//   - InvokeHTTP, GetHTTP. Becomes: http. Restrictions: GET, alone or after GenerateFlowFile.
//   - ExecuteSQL, ExecuteSQLRecord. Becomes: postgres, mysql with query. Restrictions: One fixed SELECT, alone or after
//     GenerateFlowFile and UpdateAttribute.
//   - QueryDatabaseTable, QueryDatabaseTableRecord, or GenerateTableFetch with ExecuteSQL. Becomes: postgres, mysql.
//     Restrictions: At most one maximum-value column.
//   - GetFile, GetSFTP, GetFTP. Becomes: files. Restrictions: No path filter. One that keeps its files cannot copy them
//     whole, or write files without unique names.
//   - ListFile, ListSFTP, ListFTP, ListS3, ListHDFS. Becomes: files. Restrictions: The matching Fetch processor must
//     follow, with only loggers beside or between. An S3 prefix must be a folder.
//   - ListS3 with a JSON writer. Becomes: files. Restrictions: SplitJson must follow, then an EvaluateJsonPath that
//     sets filename to $.key.
//   - GetHDFS. Becomes: files. Restrictions: It must delete its files. No HDFS processor can have a compression codec.
//
// Messages pass through unchanged if no processor parses them. Files that reach a sink unchanged are copied whole. One
// source cannot both copy files whole and read their content.
//
// Local, SFTP and FTP files have the attribute filename. Those below an absolute local directory also have path and
// absolute.path. They survive ConvertRecord and UpdateRecord, but no other record processor.
//
// # NiFi's steps
//
//   - InvokeHTTP. Becomes: request. Restrictions: A fixed host. Not between two forks.
//   - ExecuteSQL, ExecuteSQLRecord. Becomes: query. Restrictions: One SELECT. Attributes are bound: within a string, as
//     a number after a comparison, or as sql.args of text and numbers. Not between two forks.
//   - RetryFlowFile. Becomes: errors.retry. Restrictions: It must lead straight back to the processor that failed.
//   - DuplicateFlowFile. Becomes: each. Restrictions: A fixed number of copies, at most 999.
//   - ControlRate. Becomes: limit. Restrictions: By FlowFile count, without groups. Not between two forks.
//   - DistributeLoad. Becomes: spread. Restrictions: Equal weights, and no other fork.
//
// These processors work on attributes, text and records:
//
//   - UpdateAttribute: No stored state. Advanced rules work with both FlowFile policies, but cannot use parameters.
//   - RouteOnAttribute, RouteOnContent: A row goes to every connection whose condition is true. A pattern for the
//     content must be fixed.
//   - RouteText: The input must be read by lines. No grouping, and no Satisfies Expression.
//   - ExtractText: Named and repeating groups work. No Unix lines, comments, literal parsing, canonical equivalence or
//     Unicode classes.
//   - ReplaceText: All strategies but Substitute Variables. A regular expression must be fixed. In an unsplit file, it
//     must not match line breaks.
//   - AttributesToJSON: List the attributes. The list is optional if core attributes are excluded and all others were
//     set by properties since GenerateFlowFile.
//   - AttributesToCSV: List the attributes, and exclude the core attributes.
//   - EvaluateJsonPath, SplitJson: Names, indexes, slices, wildcards, one deep scan, length(), and filters that compare
//     members with constants.
//   - FlattenJson: All four modes. It cannot unflatten, or ignore reserved characters.
//   - QueryRecord: Only conditions and expressions over one record. See SQL.
//   - UpdateRecord: Top-level fields other than dates and timestamps. A value is a literal with Expression Language, a
//     simple path, or concat.
//   - ValidateRecord: From CSV to CSV, with one flat schema and one writer.
//   - SplitText: No header, except for one line between files and a CSVReader.
//   - MergeContent, MergeRecord: Only a line break as demarcator. Only constant attributes and the correlation
//     attribute remain.
//   - CompressContent: It compresses with gzip or zstd before a file sink. It decompresses those and bzip2 between a
//     file source and a split or a reader.
//
// A split or a merge with several records can go to files and record processors, but not to Kafka or HTTP as one
// message.
//
// # NiFi's sinks
//
//   - PublishKafka, PublishKafkaRecord, PutKafka. Becomes: kafka. Restrictions: A fixed topic. The key of a parsed
//     record must be one of its fields.
//   - PublishMQTT. Becomes: mqtt. Restrictions: A fixed topic, and content that is known to be a JSON object.
//   - PutDatabaseRecord, or ConvertJSONToSQL with PutSQL. Becomes: postgres, mysql with statement. Restrictions:
//     INSERT, UPSERT, INSERT_IGNORE or UPDATE.
//   - PutElasticsearchHttp, PutElasticsearchJson. Becomes: opensearch. Restrictions: One host, and only the index
//     operation.
//   - InvokeHTTP, PostHTTP. Becomes: http. Restrictions: POST, PUT or PATCH. With headers from attributes, it becomes a
//     request step.
//   - PutFile, PutSFTP, PutFTP, PutHDFS, PutS3Object, PutParquet. Becomes: files. Restrictions: The directory needs a
//     fixed start, as in /out/${path}. An object key must end in ${filename}. Only PutFile can have permissions.
//
// # NiFi's readers and writers
//
//   - JsonTreeReader, JsonRecordSetWriter: The schema may also be inferred or inherited.
//   - CSVReader for files: The schema may also come from the header, or be inferred. All branches must use the same
//     settings. No other quote, escape or comment character.
//   - CSVReader for messages: It needs a schema and no header.
//   - CSVRecordSetWriter: Only for files, or for a CSVReader. It needs a schema or a header. Minimal quoting, and no
//     null string.
//   - AvroReader, ParquetReader: For files with their embedded schema, or between processors.
//   - AvroRecordSetWriter, ParquetRecordSetWriter: For files, with a declared schema of their own or from the reader,
//     or between processors.
//
// A schema is given as text, or by name in an AvroSchemaRegistry, also through a constant attribute. It can nest
// records, arrays and maps of strings, numbers, booleans and decimals. Only top-level fields can have a default, or be
// an enum, a date or a timestamp-millis. Date formats need a declared schema.
//
// # NiFi's Expression Language
//
//   - Logic: and, or, not, ifElse, isNull, notNull, isEmpty, equals, equalsIgnoreCase, in, gt, ge, lt, le.
//   - Search: contains, startsWith, endsWith, find, matches, indexOf, lastIndexOf, length.
//   - Text: literal, toString, toUpper, toLower, trim, append, prepend, padLeft, padRight, repeat with one count.
//   - Parts: substring, substringBefore, substringBeforeLast, substringAfter, substringAfterLast, getDelimitedField.
//   - Replacement: replace, replaceAll, replaceFirst, replaceNull, replaceEmpty.
//   - Encodings: escapeCsv, escapeJson, escapeXml, unescapeCsv, unescapeJson, unescapeXml, urlEncode, urlDecode,
//     base64Encode, base64Decode, hash.
//   - Numbers: toNumber, toDecimal, plus, minus, multiply, divide, mod.
//   - JSON: isJson, jsonPath. With a path of names and indexes: jsonPathAdd, jsonPathDelete, jsonPathPut, jsonPathSet.
//   - Dates: format and toDate, with the patterns of Java's SimpleDateFormat and a time zone. toDate cannot read weeks.
//   - Volatile: now, random, UUID.
//
// An expression can read variables, and the attributes that a supported processor has set. Any other name gives a
// placeholder, because NiFi may find it in its environment. Attributes that depend on the content are lost at a record
// processor.
//
// A volatile attribute is computed once for each FlowFile. That FlowFile must be one text or one JSON record, and the
// processor must not stand between two forks.
//
// Regular expressions have Java's syntax. A match that backtracks too long makes a bad record.
//
// # Jolt
//
// The specification of JoltTransformJSON is one of these operations, or a chain of them. It can use the Expression
// Language.
//
//   - shift. Keys: Names, indexes, alternatives, *, $, #text, @, @(1,name). Values: Paths with &, &(1,1), @(1,name),
//     [], [&1] and [#2], lists of paths, and null.
//   - default. Keys: Names, alternatives, *. Values: Any.
//   - remove. Keys: Names, indexes, alternatives, *. Values: "".
//
// # The SQL of QueryRecord
//
// A query can use CASE, LIKE, IN, BETWEEN and the functions abs, cast, char_length, coalesce, lower, mod, nullif,
// replace, trim and upper. substring takes a field and fixed positions, and RPATH_STRING a field and a path of names.
// One operand of a division must be cast to DOUBLE.
//
// # Where a flow differs from NiFi
//
//   - Listeners use 127.0.0.1 until you edit the flow, and syslog messages are not parsed.
//   - A Get processor that keeps its files reads them at every run.
//   - The policy of RetryFlowFile holds for the whole flow.
//   - UpdateCounter is left out, and loggers show only the content.
//   - now, random and UUID give new values to a record that a restart repeats.
//   - A sink and the files after its success are written in the same checkpoint, in any order.
//
// For files and records:
//
//   - JSON files: Reads each object as a record, unless SplitJson first splits the file as one array.
//   - JSON output: Writes one record per line or message, also where NiFi writes an array. May write 70.0 as 70.
//   - Listings: Stops when a file of records is overwritten. Leaves files and folders alone whose names begin
//     with _.
//   - Field names: Takes a field such as Role for role if the record lacks that, and then writes it as role.
//   - File names: Names its own files of records, and never replaces one. A whole copy gets an ID if its name is taken,
//     whatever the conflict resolution says.
//   - S3 keys: Keeps only the last part in a whole copy.
//   - Directories: Rejects a record whose directory has a name such as .. that begins with a dot.
//   - Schemas: Always casts fields, rounds decimals to their scale, and adds missing fields as null. NiFi can pass JSON
//     through without doing so.
//   - Times: Uses UTC. Times from Avro, Parquet and databases are written in ISO 8601.
//   - Inferred CSV types: Does not round to a 32-bit float. +5, 5. and 1e3 stay strings. As in NiFi, 007 becomes 7.
//   - CSV quoting: Doubles quotes, and gives a backslash no meaning except in \N in files, which is null. Keeps the
//     quotes of a value that has them at both ends.
//   - CSV lines in files: Rejects a line with extra values, and skips empty lines. If columns match by position, it
//     also skips lines of only separators.
//   - CSV output: Does not trim values, and may spell numbers differently. Without a schema, columns can have another
//     order, and records with other fields go to other files.
//   - Avro output: Names the record Row, and makes all fields nullable.
//
// For attributes, JSON and queries:
//
//   - A date without a time zone is in UTC, not in the zone of NiFi's server.
//   - A year before 1583 or after 9999 gives a bad record. So do a year before 1901 outside UTC, and a date that names
//     a zone other than GMT or UTC, such as PDT.
//   - An expression that fails gives a bad record, where NiFi may retry the FlowFile forever. An attribute that nothing
//     reads is not computed, so it cannot fail.
//   - AttributesToJSON and Jolt's default can write members in another order. Pretty printing is left out.
//   - EvaluateJsonPath reads simple paths from the fields of a record if the flow has already parsed that. An array or
//     an object then becomes JSON text, where the return type scalar fails in NiFi, and a number is written as cast
//     does. A field that the record lacks is an empty string in conditions and null in the output. $.role then also
//     finds Role.
//   - Without a schema, a record that lacks a field of a query is a bad record. NiFi uses null if another record of the
//     FlowFile has the field.
//   - In a query, a division by zero gives a bad record, not infinity. CASE does not pad its shorter texts with spaces.
//
// For HTTP and databases:
//
//   - A request escapes the values in its URL, follows redirects, and is retried. Status 401 or 403 fails the job.
//   - A webhook's request and a request step's response have at most 1 MiB until you raise max_bytes.
//   - A multipart request is one record. The method, the path and the headers of a request are not attributes.
//   - A binary column takes Base64.
//   - PostgreSQL infers the type of a bound attribute. It rejects 0.5 beside an integer column, and needs a cast in a
//     call such as concat(name, '${a}'::text).
//   - A database sink rejects single rows, where NiFi fails the whole FlowFile.
//   - An update keeps a column whose field the record lacks. NiFi sets it to null if another record of the FlowFile has
//     it.
//   - In MySQL, a conflict in a unique key other than the update keys makes a bad record.
//
// # What the Flume import translates
//
// The import makes a flow for each source, and for each Kafka channel with sinks. A source whose file groups or ports
// set different headers becomes several flows. After an error it writes nothing.
//
// The import reports each setting that it cannot translate, with its line and the reason. It ignores unknown settings
// and some others, such as consumeOrder and deserializer.maxLineLength. The main ones that it rejects are:
//
//   - TLS of sources, trust stores, IP filters and encrypted channels. Import without them, and then use the
//     connector's own options or the agent's --buffer-key.
//   - Character sets other than UTF-8, and regular expressions that RE2 lacks, such as lookahead.
//   - Custom serializers, deserializers and HTTP handlers.
//   - Kafka topics that vary by event, explicit partitions and header mappings.
//   - In hdfs, compressed sequence files, and Kerberos or proxy users per sink.
//
// An hdfs sink becomes a files sink that writes each body exactly once.
//
//   - hdfs.path: hdfs://, file://, s3a:// or gs://. A path without a scheme needs HADOOP_CONF_DIR with an HDFS as
//     fs.defaultFS.
//   - Time escapes: All but %c, with English names. They follow timeZone, round, roundUnit, roundValue and
//     useLocalTimeStamp. The default zone is the importing machine's.
//   - %{header}: If the header varies by event, /, : and the like are percent-escaped. A missing or empty value becomes
//     null, or __HIVE_DEFAULT_PARTITION__ after =.
//   - %[localhost], %[IP], %[FQDN]: Resolved by the import.
//   - filePrefix, fileSuffix: Kept. The part between them differs from Flume's, and the default suffix is .txt or .seq.
//   - fileType: SequenceFile (Writable or Text), DataStream, or CompressedStream with the codec gzip or zstandard.
//   - rollSize, rollCount, rollInterval: Kept, with Flume's small defaults: 1024 bytes, 10 events and 30 seconds. A
//     closed file appears with the next checkpoint.
//   - rollInterval = 0: A file is closed at the age of idleTimeout, or after an hour. Otherwise idleTimeout has no
//     effect.
//
// There are no .tmp files to read while they grow. In a failover group, every checkpoint closes the files. As in Flume,
// an event without the timestamp header that a path needs stops the sink.
//
// # Where a flow differs from Flume
//
//   - Kafka records have the same keys and values as with Flume, and each is written once. A carriage return at the end
//     of a line is removed, except by spooldir.
//   - A Kafka sink writes to one topic. After an avro or http source, an event whose topic header names another stops
//     the flow and stays in the buffer. Multiplex on that header, or set allowTopicOverride = false.
//   - A Kafka channel keeps its topic, which Flume agents can go on using. Client properties that Weir lacks are
//     reported only when the flow starts.
//   - The timestamp interceptor gives the second in which an event arrived. For files, Kafka and seq, it gives the time
//     at which the sink writes the event, which is later after an outage. It does not set the timestamp of Kafka
//     records.
//   - Syslog events lack the header flume.syslog.status.
//   - seq makes at most 10,000 events per second, and continues its count after a restart.
//   - The host interceptor and ${VARIABLE} references are resolved on the machine that runs the import.
//   - load_balance chooses a sink by a checksum of the event. While a sink is down, its share waits for it.
//   - An optional channel loses no events, and holds up the other channels while its sink is down.
//   - file_roll starts a new file at each checkpoint and ignores sink.rollInterval.
//   - logger prints lines and headers as JSON.
//   - A source that binds to 0.0.0.0 accepts every sender, as in Flume. Restrict it with from in the generated flow.
package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A Flow is one that was made.
type Flow struct {
	Name string
	Text []byte // YAML
}

// A Result is what became of a file.
type Result struct {
	Flows    []Flow
	Settings map[string]string // connections that the flows name, as --set takes them
	Notes    yamlfile.Faults   // settings that are not known, or mean nothing here
}

// A reader gathers what is said of the lines of a file.
type reader struct {
	file   string
	faults yamlfile.Faults
	notes  yamlfile.Faults
	odd    yamlfile.Faults // notes of settings that nobody knows: where something is missing, one is often its cause

	flowNames []string // in lower case, because they become file names
}

// flowName returns a name that no other flow of the file has.
func (r *reader) flowName(wanted string) string {
	name := wanted
	for i := 2; slices.Contains(r.flowNames, strings.ToLower(name)); i++ {
		name = fmt.Sprint(wanted, "-", i)
	}
	r.flowNames = append(r.flowNames, strings.ToLower(name))
	return name
}

func (r *reader) fault(line int, format string, args ...any) {
	r.faults = append(r.faults, yamlfile.Fault{File: r.file, Line: line, Column: 1, Text: fmt.Sprintf(format, args...)})
}

func (r *reader) note(line int, format string, args ...any) {
	r.notes = append(r.notes, yamlfile.Fault{File: r.file, Line: line, Column: 1, Text: fmt.Sprintf(format, args...)})
}

// unknown notes a setting that nobody knows, with the one that was probably meant in place of name, a part of its key.
func (r *reader) unknown(line int, key, name string, known []string) {
	text := key + " is not known and passed over"
	if near, at := dataflow.Nearest(name, known), strings.LastIndex(key, "."+name)+1; near != "" {
		text += ": did you mean " + key[:at] + near + key[at+len(name):] + "?"
	}
	r.note(line, "%s", text)
	r.odd = append(r.odd, r.notes[len(r.notes)-1])
}

// result returns what was made, or all faults.
func (r *reader) result(flows []Flow, settings map[string]string) (*Result, error) {
	inOrder := func(a, b yamlfile.Fault) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) }
	if len(r.faults) > 0 {
		r.faults = append(r.faults, r.odd...)
	}
	slices.SortStableFunc(r.faults, inOrder)
	slices.SortStableFunc(r.notes, inOrder)
	if len(r.faults) > 0 {
		return nil, slices.Compact(r.faults)
	}
	return &Result{Flows: flows, Settings: settings, Notes: slices.Compact(r.notes)}, nil
}

// quoted is a text in YAML.
func quoted(text string) string { return strconv.Quote(text) }

// literal is a text in an expression.
func literal(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "'"
}

var otherSigns = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// named makes a name that flows can have.
func named(parts ...string) string {
	return strings.Trim(otherSigns.ReplaceAllString(strings.Join(parts, "-"), "-"), "-._")
}

// connection names the Kafka with these properties, and adds them to the settings. names has those so far.
func connection(own, names, settings map[string]string) string {
	id := fmt.Sprint(own)
	if names[id] == "" {
		if names[id] = "default"; len(names) > 1 {
			names[id] = fmt.Sprint("kafka", len(names))
		}
		for name, value := range own {
			settings["connections.kafka."+names[id]+"."+name] = value
		}
	}
	return names[id]
}
