package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/streaming"
)

// topicFunction reads a topic without a declaration.
const topicFunction = "read_kafka"

// declarations are the tables of a session that have a connector. Each statement reads them anew, and only once.
type declarations struct {
	s      *Session
	tables map[string]*declaration // by their names in lower case
}

// A declaration is a table of CREATE TABLE .. WITH, or a call of topicFunction.
type declaration struct {
	table             *streaming.Table
	connection, topic string

	rows *ducksql.Table // once the statement has read it
}

// compile compiles a script of streaming SQL. It adds the session's connectors, parameters and functions to o.
func (s *Session) compile(name, script string, o streaming.Options) (*streaming.Job, error) {
	if s.opts.External.Connectors == nil {
		return nil, errors.New("this session has no connectors")
	}
	o.Connectors, o.Params = s.opts.External.Connectors, s.opts.Params
	o.Library, o.Runtime = s.opts.Functions, s.python.forJobs()
	job, err := streaming.Compile(name, script, o)
	if err == nil && s.opts.Confined && job.Functions != nil {
		return nil, errNoPython
	}
	return job, err
}

// declarationIn returns a statement in DuckDB's dialect as one that declares a table with a connector, or nil.
func declarationIn(f *stmt.Fragment) *syntax.DeclareTable {
	statement, _ := syntax.Parse(f.Src, syntax.Spark) // the caller has DuckDB's mistake to report
	if n, ok := statement.(*syntax.DeclareTable); ok && n.Options != nil {
		return n
	}
	return nil
}

// declare is CREATE [TEMPORARY] TABLE .. WITH ('connector' = ..), in the dialect spark or flink.
func (d *declarations) declare(
	ctx context.Context, f *stmt.Fragment, n *syntax.DeclareTable, dialect string, out Output,
) error {
	key := sqltext.NameKey(n.Table)
	switch exists := d.tables[key] != nil; {
	case n.Query != nil:
		return f.ErrorAt(n.Query.Span,
			"weir sql only reads a table with a connector: a job writes it, so put the statement into a file for weir run")
	case exists && n.IfNotExists:
		return out.Done(n.Table.String()+" is declared already", 0)
	case exists && !n.Replace:
		return f.ErrorAt(n.Table[0].Span, "%s is declared already: CREATE OR REPLACE replaces it", n.Table)
	}
	if _, err := d.s.lake.Open(ctx, stmt.InLake(n.Table.Parts())); err == nil || errors.As(err, new(*lake.ViewError)) {
		return f.ErrorAt(n.Table[0].Span, "the lake has a table or view %s: give this one another name", n.Table)
	}
	o := streaming.Options{Dialect: dialect, Session: f.Settings, Lake: d.s.lake.ForJobs(ctx)}
	job, err := d.s.compile("", f.Src, o)
	if err != nil {
		return f.Located(err)
	}
	d.tables[key] = &declaration{table: job.Tables[0]}
	return out.Done(n.Table.String()+" is declared for this session", 0)
}

// drop forgets a table, and reports whether it was declared.
func (d *declarations) drop(ctx context.Context, name syntax.Name) (bool, error) {
	if d.tables[sqltext.NameKey(name)] == nil {
		return false, nil
	}
	delete(d.tables, sqltext.NameKey(name))
	return true, d.s.forget(ctx, name.Parts())
}

// begin makes the next statement read the tables again.
func (d *declarations) begin() {
	for _, t := range d.tables {
		t.rows = nil
	}
}

// has reports whether a name is declared. A view that is stored in the lake sees no declarations.
func (d *declarations) has(name string) bool {
	return d.tables[strings.ToLower(name)] != nil && len(d.s.open) == 0
}

// read returns the rows of a declared table.
func (d *declarations) read(ctx context.Context, name string) (rows *ducksql.Table, err error) {
	t := d.tables[strings.ToLower(name)]
	switch {
	case t.rows != nil:
		return t.rows, nil
	case t.table != nil:
		rows, err = d.s.loader.Current(ctx, t.table, false)
	default:
		rows, err = d.s.loader.Topic(ctx, t.connection, t.topic)
	}
	if err == nil {
		t.rows = rows
	}
	return rows, err
}

// show makes a declared table a view of DuckDB's. Its computed columns have Spark's meaning, and are computed first.
func (d *declarations) show(ctx context.Context, r stmt.Ref) error {
	t, err := d.read(ctx, r.String())
	if err != nil {
		return err
	}
	if t.Projections != nil {
		all := &syntax.Query{Body: &syntax.Select{Items: []*syntax.SelectItem{{X: &syntax.Star{}}}, From: []syntax.Table{&syntax.TableName{Name: syntax.NewName("t")}}}}
		printed, err := d.s.printer.Query(all,
			ducksql.Options{Readable: true, Table: func(syntax.Table) (*ducksql.Table, error) { return t, nil }})
		if err != nil {
			return err
		}
		named, shown := d.s.named, d.s.shown // of the query that names the table
		q, err := d.s.preparePrinted(ctx, printed)
		if d.s.named, d.s.shown = named, shown; err != nil {
			return err
		}
		name, err := d.s.db.CreateTemporary(ctx, "AS "+q.Text)
		if err != nil {
			return duck.CleanError(err)
		}
		*t = ducksql.Table{From: name, Columns: printed.Columns}
	}
	return d.s.declare(ctx, r, "SELECT * FROM temp.main."+t.From, shownAt{})
}

// call declares the table that a call of topicFunction reads, and returns its name.
func (d *declarations) call(f *stmt.Fragment, x *syntax.Call) (string, error) {
	if len(d.s.open) > 0 {
		return "", errors.New("a view in the lake cannot read a topic: use a temporary view, or a materialized view")
	}
	values := map[string]string{}
	for i, arg := range x.Args {
		name := ""
		if named, ok := arg.(*syntax.NamedArg); ok {
			name, arg = strings.ToLower(named.Name.Name), named.Value
		} else if i == 0 {
			name = "topic"
		}
		text, err := f.Constant(arg, "a string", syntax.String)
		if err != nil {
			return "", err
		}
		if name != "topic" && name != "connection" || values[name] != "" {
			values = nil
			break
		}
		values[name] = text
	}
	if values["topic"] == "" {
		return "", f.ErrorAt(x.Span, "write %s('TOPIC'), or %[1]s('TOPIC', connection => 'NAME')", topicFunction)
	}
	t := &declaration{topic: values["topic"], connection: cmp.Or(values["connection"], "default")}
	name := fmt.Sprintf("weir: topic %x of %x", t.topic, t.connection) // names ignore letter case, and topics do not
	if d.tables[name] == nil {
		d.tables[name] = t
	}
	return name, nil
}

// named returns a fragment in which each call of topicFunction has become the name of its table.
func (d *declarations) named(f *stmt.Fragment) (*stmt.Fragment, error) {
	for i, tok := range f.Toks {
		if !tok.Is(topicFunction) || !f.Token(i+1).Is("(") {
			continue
		}
		end := i
		for !f.Token(end).Is(")") && f.Token(end).Kind != syntax.EndToken {
			end++
		}
		part := f.Part(syntax.Span{From: tok.From, To: f.Token(end).To})
		x, err := syntax.ParseExpr(part.Src, syntax.DuckDB)
		call, ok := x.(*syntax.Call)
		if err != nil || !ok {
			return nil, f.ErrorAt(tok.Span, "%s takes only strings", topicFunction)
		}
		name, err := d.call(part, call)
		if err != nil {
			return nil, err
		}
		rest := *f
		rest.Src = f.Src[:tok.From] + sqltext.Ident(name) + f.Src[f.Token(end).To:]
		rest.Toks = sqltext.Lex(rest.Src)
		return d.named(&rest)
	}
	return f, nil
}

func (s *Session) definition(tables streaming.Lake, name, script string) (*matview.Definition, error) {
	if err := streaming.CheckFunctions(script, s.opts.Functions); err != nil && s.opts.Confined {
		return nil, errNoPython
	} else if err != nil {
		return nil, err
	}
	o := streaming.Options{Lake: tables, Stored: true}
	job, err := s.compile("the definition of "+name, migrate.ViewDefinition(script), o)
	if err != nil {
		return nil, err
	}
	if len(job.Views) == 0 {
		return nil, fmt.Errorf("the definition of %s has no materialized view", name)
	}
	return &matview.Definition{Job: job, View: job.Views[len(job.Views)-1],
		Functions: job.Functions.Bind(nil, s.python.forJobs())}, nil
}
