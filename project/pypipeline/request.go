package pypipeline

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/options"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// A request is a question of the Python process, or else has its Answer. It is the frames.Env of its plan.
type request struct {
	Answer json.RawMessage

	Ask                  string
	Pipeline             int
	Key, Value           string
	Required             bool   // the key must have a value
	OfDataset            bool   `json:"of_dataset"` // the setting is meant for one dataset
	Relation, Expression []byte // messages of Spark Connect

	session  *Session
	pipeline *Pipeline
	settings dialect.Settings
	unknown  string // the input whose columns could not be found
}

// serve returns the reply.
func (r *request) serve(s *Session) map[string]any {
	r.session, r.pipeline, r.settings = s, s.pipelines[r.Pipeline], s.Settings
	for key, value := range r.pipeline.Conf {
		_, _ = r.settings.Set(key, value) // the compiler reports a wrong value
	}
	switch answer, err := r.answer(); {
	case err == nil:
		return map[string]any{"answer": answer}
	case r.unknown != "":
		return map[string]any{"error": messageOf(err), "input": r.unknown}
	default:
		return map[string]any{"error": messageOf(err)}
	}
}

// messageOf leaves out the position of a mistake, which is in SQL that the user has not written.
func messageOf(err error) string {
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return e.Message
	}
	return err.Error()
}

func (r *request) answer() (any, error) {
	switch r.Ask {
	case "get":
		return r.get()
	case "set":
		if known, _ := new(dialect.Settings).Set(r.Key, r.Value); known && r.OfDataset {
			return nil, fmt.Errorf("%s holds for a whole pipeline: set it there, or in the project", r.Key)
		}
		r.pipeline.Conf[r.Key] = r.Value
		return nil, nil
	case "type":
		t, err := frames.ParseType(r.Value)
		if err != nil {
			return nil, err
		}
		return describe(t, frames.NullableText(t), false), nil
	case "register":
		var m wire.UDF
		if err := wire.Unmarshal(r.Expression, &m); err != nil {
			return nil, err
		}
		return r.declare(&m, m.FunctionName)
	}
	var relation wire.Relation
	var x wire.Expression
	if err := cmp.Or(wire.Unmarshal(r.Relation, &relation), wire.Unmarshal(r.Expression, &x)); err != nil {
		return nil, err
	}
	translator := frames.New(r)
	f, err := translator.Relation(&relation)
	switch {
	case err != nil:
		return nil, err
	case r.Ask == "query":
		return describe(column.StructOf(f.Fields...), syntax.Print(f.Query, syntax.Spark), f.Streaming), nil
	}
	value, err := translator.Expr(&x, frames.Input{Frame: f})
	if err != nil {
		return nil, err
	}
	return syntax.Print(value, syntax.Spark), nil
}

func describe(t *column.Type, sql string, streaming bool) map[string]any {
	return map[string]any{"type": wire.Marshal(frames.DataType(t)), "ddl": frames.DDL(t.Fields), "sql": sql, "streaming": streaming}
}

// get is spark.conf.get. A parameter of the project replaces the value in the pipeline's specification.
func (r *request) get() (any, error) {
	r.session.Read[r.Key] = true
	session := map[string]string{dialect.ZoneKey: r.settings.ZoneName(), dialect.ANSIKey: strconv.FormatBool(!r.settings.NonANSI)}
	for _, values := range []map[string]string{r.session.Params, r.pipeline.Conf, session, options.Own, options.Fixed} {
		if value, ok := values[r.Key]; ok {
			return value, nil
		}
	}
	if r.Required {
		return nil, fmt.Errorf("the parameter %s has no value: give it with --param, or in the environment", r.Key)
	}
	return nil, nil
}

// Resolver implements frames.Env.
func (r *request) Resolver() (resolve.Options, error) {
	scope := dialect.Scope{Dialect: dialect.Spark, Settings: r.settings, Functions: r.session.scope.All().Bind(nil, nil)}
	o := resolve.Options{Scope: scope, SparkNames: true, Routine: r.session.Library.Routines().Finder(scope.Functions)}
	o.Table = func(x syntax.Table) (*resolve.Table, error) {
		name, ok := x.(*syntax.TableName)
		if !ok {
			return nil, nil
		}
		fields, err := r.columnsOf(name.Name)
		return &resolve.Table{Columns: fields}, err
	}
	return o, nil
}

// columnsOf finds a table as a statement of the pipeline would, with its default schema and its short names.
func (r *request) columnsOf(name syntax.Name) ([]column.Field, error) {
	table := syntax.Print(&syntax.TableName{Name: name}, syntax.Spark)
	probe := r.pipeline.Use() + "CREATE TEMPORARY VIEW `weir: probe` AS SELECT * FROM " + table + r.pipeline.Settings()
	fields, err := r.session.Describe(probe, syntax.NewName("weir: probe"))
	if err != nil {
		r.unknown = table
	}
	return fields, err
}

// Source implements frames.Env. The Python process has made a view of each input that is no table.
func (r *request) Source(relation *wire.Relation) (*frames.Source, error) {
	if relation.Read == nil || relation.Read.NamedTable == nil {
		return nil, wire.Unsupported(wire.Kind(relation)+" in a pipeline", "compute it in a script, and read its table")
	}
	read := relation.Read
	name, err := frames.ColumnName(read.NamedTable.UnparsedIdentifier)
	if err != nil {
		return nil, err
	}
	isOwnView := read.NamedTable.Options["view"] != "" // which says STREAM itself
	table := &syntax.TableName{Name: name, Stream: read.IsStreaming && !isOwnView}
	source := &frames.Source{Table: table, Qualifier: name.Parts(), Streaming: read.IsStreaming}
	fields, err := r.columnsOf(name)
	if n := len(fields); n >= 2 && fields[n-2].Name == "input_file_name()" {
		source.Columns, source.Files = fields, &frames.FileColumns{Fields: fields[n-2:]}
	}
	return source, err
}

// Function implements frames.Env.
func (r *request) Function(m *wire.UDF) (syntax.Name, error) { return r.declare(m, "") }

func (r *request) declare(m *wire.UDF, name string) (syntax.Name, error) {
	_, s, err := frames.Declarations(m, name, r.pipeline.Conf)
	if err != nil {
		return nil, err
	}
	if _, err := r.session.scope.Declare(s, udf.Source{}); err != nil {
		return nil, err
	}
	r.session.functions[strings.ToLower(s.Name.Name)] = s
	return syntax.Name{s.Name}, nil
}

// Collect implements frames.Env.
func (r *request) Collect(syntax.Statement) (*column.Batch, error) {
	return nil, errors.New("the columns of a dataset cannot depend on its rows: list the values, as pivot takes them")
}
