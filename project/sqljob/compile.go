package sqljob

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// A Lake returns the folder or URL of the lake.
// It is called for the tables that a file does not declare, and for its existing views.
type Lake func(ctx context.Context) (root string, err error)

// Options are what compiling a file needs.
type Options struct {
	Connectors *spec.Registry
	Lake       Lake
	// Tables, unless it is nil, finds the tables of the lake in place of Lake. A project gives those that it has yet to create.
	Tables streaming.Lake
	// Existing finds the tables as they are now, if Tables shows them as they will be.
	Existing streaming.Lake
	Params   map[string]string // may have more than the file has
	Dialect  string            // for a file that sets none; may be empty
	Session  dialect.Settings  // the mode and the time zone for a file that does not set them
	Library  *udf.Library      // the functions of the project; may be nil
	// Files infers the columns of read_files. It is nil if the author of the text may not read files here.
	Files streaming.FileSampler
	Peers []string // as streaming.Options has them
	// DeclaresIndexes says that the caller takes care of the CREATE INDEX statements.
	DeclaresIndexes bool
	TimeTravel      time.Duration // as streaming.Options has it

	stored bool // likewise
}

// Compile makes a job of the text of the file at a path. Mistakes in the text are flowjob.Faults.
func Compile(ctx context.Context, path string, text []byte, o Options) (*Job, error) {
	sql := string(text)
	if o.Tables == nil {
		o.Tables = TablesOf(ctx, o.Connectors.LakeStores(), o.Lake)
	}
	if o.Existing == nil {
		o.Existing = o.Tables
	}
	Expect(o.Existing, sql)
	compiled, err := streaming.Compile(path, sql, streaming.Options{
		Connectors: o.Connectors, Dialect: o.Dialect, Session: o.Session, Lake: o.Tables, Params: o.Params,
		Library: o.Library, Files: o.Files, Existing: o.Existing, Peers: o.Peers, TimeTravel: o.TimeTravel,
		Stored: o.stored,
	})
	if mistakes, ok := errors.AsType[*streaming.Mistakes](err); ok {
		return nil, compileError(path, mistakes.All)
	}
	if err != nil {
		return nil, err
	}
	if len(compiled.Indexes) > 0 && !o.DeclaresIndexes {
		e := syntax.Error{Code: streaming.Ignored, Pos: compiled.Indexes[0].From,
			Message: "a job declares no index: apply its project, or run CREATE INDEX with weir sql"}
		compiled.Warnings = append(compiled.Warnings, e.In(sql))
	}
	h := header{Name: compiled.Name, File: filepath.Base(path), SQL: sql, Params: compiled.Parameters, Used: compiled.Functions}
	if h.Name == "" {
		h.Name = nameOfFile(path)
	}
	if h.Name == "" {
		return nil, fmt.Errorf("the name of %s has no letter or digit for the name of a job: add SET 'pipeline.name' = '..'", path)
	}
	h.Routines, h.Freshness = compiled.Imported.Texts(), map[string]time.Duration{}
	for _, v := range compiled.Views {
		if v.Freshness != 0 {
			h.Freshness[v.Name] = v.Freshness
		}
		h.TimeTravel = o.TimeTravel // a job without views does not change with it
	}
	h.MicroBatches = compiled.Settings[streaming.OutputModeSetting] != ""
	h.Language = Language{NonANSI: compiled.Session.NonANSI, Zone: compiled.Session.Zone}
	if compiled.Settings["sql.dialect"] == "" {
		h.Dialect = o.Dialect
	}
	j, err := store(o.Connectors, h, compiled.Plan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	j.path, j.Compiled = path, compiled
	if refusal, _ := j.changedTimeFilter(o.Existing); refusal != nil { // CheckTimeFilters reports an unreadable lake
		return nil, faults(path, []*syntax.Error{refusal})
	}
	return j, nil
}

func nameOfFile(path string) string { return pipeline.JobName(filepath.Base(path)) }

// NameOf returns the name of the job in a text, as it is written there or follows from the path.
func NameOf(path string, text []byte) string {
	if names := settingsIn(string(text), "pipeline.name"); names != nil {
		return names[0]
	}
	return nameOfFile(path)
}

// settingsIn returns the values that the SET statements of a text give a key.
func settingsIn(sql, key string) (values []string) {
	for _, statement := range syntax.ParsePipeline(sql, nil).Statements { // Compile reports the mistakes
		if s, ok := statement.(*syntax.Set); ok && s.Option.Key == key {
			values = append(values, s.Option.Value)
		}
	}
	return values
}

func faults(path string, all []*syntax.Error) (faults flowjob.Faults) {
	for _, e := range all {
		faults = append(faults, flowjob.Fault{File: path, Line: e.Line, Column: e.Column, Text: e.Message})
	}
	return faults
}

// With returns the job with other values of its parameters. It plans the text again if one differs from that of the plan.
func (j *Job) With(ctx context.Context, params map[string]string, lake Lake) (*Job, error) {
	all := j.Parameters(params)
	if maps.Equal(all, j.Params) {
		return j, nil
	}
	return compileAgain(ctx, j, migrate.SQLText(j.SQL), all, lake)
}

// Resuming returns the job of a PySpark stream with the sources that the state of a previous one needs. It is j if it
// has them, or is another kind of job.
func Resuming(ctx context.Context, j, previous *Job, lake Lake) (*Job, error) {
	text := migrate.StreamScript(j.SQL, previous.SQL)
	if !j.MicroBatches || text == j.SQL {
		return j, nil
	}
	return compileAgain(ctx, j, text, j.Params, lake)
}

// compileAgain plans a text with the functions and the language of a job.
func compileAgain(ctx context.Context, j *Job, text string, params map[string]string, lake Lake) (*Job, error) {
	routines, err := udf.ParseRoutines(j.Routines)
	if err != nil {
		return nil, err
	}
	o := Options{
		Connectors: j.connectors, Lake: lake, Params: params, Library: j.Used.Library().WithRoutines(routines),
		Dialect: j.Dialect, Session: dialect.Settings{NonANSI: j.NonANSI, Zone: j.Zone},
		Files: SampleFiles(ctx, j.connectors, "."), TimeTravel: j.TimeTravel, stored: true,
	}
	return Compile(ctx, j.File, []byte(text), o)
}

// A Kind says what an SQL file is for.
type Kind uint8

const (
	Script Kind = iota // for weir sql
	Query              // it declares tables or explains a statement, and writes none: it can be a job or a script
	Writer             // a job that writes views or tables
)

// pipelineStatement matches the first words of the statements that only pipelines of Spark, Databricks and Flink have.
// A file with one is meant as a job, so the compiler of jobs must say whether it can run.
var pipelineStatement = regexp.MustCompile(`^(APPLY CHANGES|AUTO CDC|CREATE (OR REFRESH|` +
	`(OR REPLACE |TEMPORARY |TEMP |PRIVATE )*(LIVE|STREAMING|INCREMENTAL|MATERIALIZED|FLOW))) `)

const longestOpening = 64

// KindOf tells jobs from batch scripts by their words, so that it also works for a text with mistakes.
func KindOf(text []byte) Kind {
	sql := string(text)
	return max(kindOf(sql), kindOf(strings.ReplaceAll(sql, "\n"+syntax.CellSeparator, "\n;--")))
}

func kindOf(sql string) Kind {
	var streams, inserts, explains, namesDialect bool
	var inOptions bool // of a table with a connector, which AS may follow
	var opening string // the first words of the statement
	before, first := syntax.Token{}, syntax.Token{}
	for t := range syntax.Tokens(sql, syntax.Flink) {
		if before.Is(";") || before == (syntax.Token{}) {
			first, opening, inOptions = t, "", false
		}
		if len(opening) < longestOpening {
			opening += strings.ToUpper(t.Text) + " "
		}
		switch {
		case first.Is("CREATE") && (before.Is("MATERIALIZED") && t.Is("VIEW") || before.Is("STREAMING") && t.Is("TABLE")):
			return Writer
		case len(opening) < longestOpening && pipelineStatement.MatchString(opening):
			return Writer
		case t.Is("=") && before.Kind == syntax.StringToken:
			// A file of Flink 1.10 is a job only if it names its dialect.
			namesDialect = namesDialect || first.Is("SET") && before.Text == "sql.dialect"
			declares := first.Is("CREATE") &&
				(before.Text == "connector" || namesDialect && before.Text == "connector.type")
			inOptions = inOptions || declares
			streams = streams || declares || first.Is("SET") && before.Text == "pipeline.name"
		case before.Is("INSERT") && !first.Is("EXPLAIN"), inOptions && before.Is(")") && t.Is("AS"):
			inserts = true
		}
		explains, before = explains || first.Is("EXPLAIN"), t
	}
	switch {
	case streams && inserts:
		return Writer
	case streams || explains && !inserts:
		return Query
	default:
		return Script
	}
}
