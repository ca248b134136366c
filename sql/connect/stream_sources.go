package connect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A streamSource is a readStream as a table of a job. In the session, a view that cannot be run stands for it.
type streamSource struct {
	view        string
	fields      []column.Field
	files       *frames.FileColumns // the last of the fields, if it reads files
	qualifier   []string
	description string
	limits      jobOptions // of a batch

	columns string // of the table
	options jobOptions
	query   string // that computes the fields from the table, which it calls records
}

// streamSources are those of a session, by the relations that made them. So each keeps the schema that it had first.
type streamSources map[string]*streamSource

func (all streamSources) named(view string) *streamSource {
	for _, s := range all {
		if s.view == view {
			return s
		}
	}
	return nil
}

// readStream is spark.readStream.
func (r *request) readStream(relation *wire.Relation) (*frames.Source, error) {
	key, err := json.Marshal([]any{relation.Common, relation.Read})
	if err != nil {
		return nil, err
	}
	s := r.streamSources[string(key)]
	if s == nil {
		if s, err = r.openStream(relation.Read); err != nil {
			return nil, err
		}
		s.view = fmt.Sprint(frames.StreamPrefix, len(r.streamSources)+1)
		err := r.runText(fmt.Sprintf("CREATE TEMPORARY VIEW %s AS SELECT %s WHERE raise_error(%s) IS NULL",
			sqltext.Backticks(s.view), nullColumns(s.fields), jobString(streamInBatch)), new(sql.Result))
		if err != nil {
			return nil, err
		}
		r.streamSources[string(key)] = s
		if s.options["connector"] == "delta" {
			rows := sqltext.SelectAll(&syntax.TableName{Name: syntax.NewName(s.qualifier...)})
			r.observe(&syntax.CreateView{Temporary: true, View: syntax.NewName(s.view), Query: rows})
		}
	}
	table := &syntax.TableName{Name: syntax.NewName(s.view)}
	return &frames.Source{Table: table, Columns: s.fields, Qualifier: s.qualifier, Streaming: true, Files: s.files}, nil
}

const streamInBatch = "Queries with streaming sources must be executed with writeStream.start()"

// nullColumns returns a SELECT list with a null for each column.
func nullColumns(fields []column.Field) string {
	all := make([]string, len(fields))
	for i, f := range fields {
		all[i] = fmt.Sprintf("CAST(NULL AS %s) AS %s", frames.NullableText(f.Type), sqltext.Backticks(f.Name))
	}
	return strings.Join(all, ", ")
}

func (r *request) openStream(read *wire.Read) (*streamSource, error) {
	if t := read.NamedTable; t != nil {
		name, err := parseTableName(t.UnparsedIdentifier)
		if err != nil {
			return nil, err
		}
		o, err := r.readerOptions("readStream", "table", t.Options)
		if err != nil {
			return nil, err
		}
		return r.deltaStream(name, "TABLE_OR_VIEW_NOT_FOUND", o)
	}
	m := cmp.Or(read.DataSource, &wire.DataSource{})
	format := r.sourceFormat(m.Format)
	if !slices.Contains(streamFileFormats, format) && !slices.Contains([]string{"kafka", "rate", "delta"}, format) {
		return nil, wire.Unsupported("a stream from "+format, "read Kafka, Delta or files, or "+wire.UseSpark)
	}
	o, err := r.readerOptions("readStream", format, m.Options)
	if err != nil {
		return nil, err
	}
	path := cmp.Or(slices.Concat(m.Paths, []string{o.take("path")})...)
	switch {
	case m.SourceName != "" || m.Predicates != nil || len(m.Paths) > 1:
		return nil, wire.Unsupported("a name, predicates or several paths for a stream's source", "leave them out")
	case slices.Contains(streamFileFormats, format):
		return r.fileStream(format, path, m.Schema, o)
	case m.Schema != "":
		return nil, wire.Analysisf("", "the format %s has its own schema: remove the call of schema", format)
	case format == "kafka":
		return r.kafkaStream(o)
	case format == "rate":
		return rateStream(o)
	}
	name, err := r.tableAt(path)
	if err != nil {
		return nil, err
	}
	return r.deltaStream(name, "DELTA_SCHEMA_NOT_SET", o)
}

// fixedFields returns the columns of a constant list.
func fixedFields(ddl string) []column.Field {
	t, _ := frames.ParseType(ddl)
	return t.Fields
}

// rowTime is the time at which a row is processed, where current_timestamp() is that of its batch. The conversions make
// it an ordinary timestamp, by which no window closes.
const rowTime = "timestamp_micros(unix_micros(proctime()))"

// rateQuery is also in package migrate, which looks for it in a script.
const rateQuery = "SELECT " + rowTime + " AS `timestamp`, value FROM records"

func rateStream(o ioOptions) (*streamSource, error) {
	rate := cmp.Or(o.take("rowsPerSecond"), "1")
	return &streamSource{
		fields: fixedFields("`timestamp` TIMESTAMP, value BIGINT"), description: "RateStreamV2[rowsPerSecond=" + rate + "]",
		columns: "value BIGINT", query: rateQuery,
		options: jobOptions{
			"connector": "datagen", "rows_per_second": rate,
			"fields.value.kind": "sequence", "fields.value.start": "0", "fields.value.end": fmt.Sprint(int64(1) << 62),
		},
	}, o.refuseRest("the source rate")
}

// deltaForJob returns the columns of a Delta table, and where a job finds it. That is empty if the name is of none.
func (r *request) deltaForJob(name syntax.Name) (location string, fields []column.Field, err error) {
	if r.sql.IsTemporary(name) {
		return "", nil, nil
	}
	t, err := r.lookupTable(name)
	if err != nil || t == nil || t.Format != "delta" {
		return "", nil, err
	}
	location, err = r.tableForJob(catalog.Canonical(t.Location))
	for _, f := range t.Columns {
		fields = append(fields, column.Field{Name: f.Name, Type: f.Type, Nullable: f.Nullable})
	}
	return location, fields, err
}

// tableForJob is jobLocation for a Delta table. A job has the options of the lake's URL only for a path below it.
func (r *request) tableForJob(path string) (string, error) {
	at, err := r.location(path)
	lake, hasOptions := r.lakeFolder()
	if below, inside := strings.CutPrefix(at, lake+"/"); err != nil || inside && hasOptions {
		return below, err
	}
	return r.jobLocation(at)
}

// deltaStream fails with the error class missing if there is no such table.
func (r *request) deltaStream(name syntax.Name, missing string, o ioOptions) (*streamSource, error) {
	location, fields, err := r.deltaForJob(name)
	if err != nil || location == "" {
		return nil, cmp.Or(err, wire.Analysisf(missing, "there is no Delta table %s: create it first", name))
	}
	s := &streamSource{qualifier: name.Parts(), description: "DeltaSource[" + location + "]", query: "TABLE records"}
	s.options = jobOptions{"connector": "delta", "table": location, "start_version": o.take("startingVersion")}
	s.limits = r.fileLimits(o)
	if strings.EqualFold(s.options["start_version"], "latest") {
		s.options["start_version"], s.options["start"] = "", "now"
	}
	if text := o.take("startingTimestamp"); text != "" {
		withOffset := fmt.Sprintf(`date_format(TIMESTAMP %s, "yyyy-MM-dd'T'HH:mm:ss.SSSXXX")`, jobString(text))
		if s.options["start_time"], err = r.textOf(withOffset); err != nil {
			return nil, err
		}
	}
	for _, choice := range [][2]string{ // the last one that is set counts
		{"ignoreDeletes", "skip_deletes"}, {"ignoreChanges", "added"}, {"skipChangeCommits", "skip"},
		{"readChangeData", "feed"}, {"readChangeFeed", "feed"},
	} {
		if set, err := o.flag(choice[0]); err != nil {
			return nil, err
		} else if set {
			s.options["changes"] = choice[1]
		}
	}
	if s.options["changes"] == "feed" {
		fields = append(fields, column.Col(deltalake.ChangeType, column.Of(column.KindString)),
			column.Col(deltalake.CommitVersion, column.Of(column.KindLong)),
			column.Col(deltalake.CommitTimestamp, column.Of(column.KindTimestamp)))
	}
	s.fields, s.columns = fields, jobColumns(fields)
	return s, o.refuseRest("a stream from a Delta table")
}

// fileLimits takes the limits per trigger of a source of files, or of a Delta table.
func (r *request) fileLimits(o ioOptions) jobOptions {
	return jobOptions{"max_files": r.limit(o, "maxFilesPerTrigger"), "max_bytes": r.limit(o, "maxBytesPerTrigger")}
}

// limitText is a number, or a size as Spark writes it, such as 10g.
var limitText = regexp.MustCompile(`^([1-9]\d{0,17})(?:b|([kmgt])b?)?$`)

// limit takes a limit per trigger, and returns it as a job's option. A limit does not change the result, so
// a wrong one is only a warning.
func (r *request) limit(o ioOptions, name string) string {
	text := o.take(name)
	m := limitText.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	switch {
	case text == "":
		return ""
	case m == nil || m[0] != m[1] && !strings.Contains(name, "Bytes"):
		r.warnOnce(fmt.Sprintf("the option %s has no effect: %q is no positive whole number", name, text))
		return ""
	case m[2] != "":
		return m[1] + strings.ToUpper(m[2]) + "iB"
	}
	return m[1]
}

// textOf computes a constant expression in the session.
func (r *request) textOf(expression string) (string, error) {
	q, err := syntax.ParseQuery("SELECT "+expression, syntax.Spark)
	if err != nil {
		return "", err
	}
	row, err := r.Collect(q)
	if err != nil {
		return "", err
	}
	return column.ScalarAt(row.Columns[0], 0).Text(), nil
}
