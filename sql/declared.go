package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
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

// compile compiles a script of streaming SQL.
func (s *Session) compile(lake streaming.Lake, name, script, dialect string) (*streaming.Job, error) {
	if s.opts.External.Connectors == nil {
		return nil, errors.New("this session has no connectors")
	}
	job, err := streaming.Compile(name, script, streaming.Options{
		Connectors: s.opts.External.Connectors, Dialect: dialect, Lake: lake, Params: s.opts.Params,
		Library: s.opts.Functions, Runtime: s.python.forJobs(),
	})
	if err == nil && s.opts.Confined && job.Functions != nil {
		return nil, errNoPython
	}
	return job, err
}

// jobLake is the lake of a session as the compiler of jobs sees it.
type jobLake struct {
	ctx context.Context
	*lake
}

func (l jobLake) Table(name string) (*streaming.LakeTable, error) {
	_, snap, err := l.snapshot(l.ctx, ref{path: inLake(strings.Split(name, "."))})
	if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*viewError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, isView := view.Describe(snap.Protocol(), snap.Metadata())
	return &streaming.LakeTable{Schema: snap.Schema(), View: isView, AppendOnly: info.AppendOnly}, nil
}

// declaration returns a statement in DuckDB's dialect as one that declares a table with a connector, or nil.
func (f *fragment) declaration() *syntax.DeclareTable {
	statement, _ := syntax.Parse(f.src, syntax.Spark) // the caller has DuckDB's mistake to report
	if n, ok := statement.(*syntax.DeclareTable); ok && n.Options != nil {
		return n
	}
	return nil
}

// declare is CREATE [TEMPORARY] TABLE .. WITH ('connector' = ..), in the dialect spark or flink.
func (d *declarations) declare(ctx context.Context, f *fragment, n *syntax.DeclareTable, dialect string, out Output) error {
	key := nameKey(n.Table)
	switch exists := d.tables[key] != nil; {
	case n.Query != nil:
		return f.errorAt(n.Query.Span, "weir sql only reads a table with a connector: a job writes it, so put the statement into a file for weir run")
	case exists && n.IfNotExists:
		return out.Done(n.Table.String()+" is declared already", 0)
	case exists && !n.Replace:
		return f.errorAt(n.Table[0].Span, "%s is declared already: CREATE OR REPLACE replaces it", n.Table)
	}
	if _, err := d.s.lake.open(ctx, inLake(n.Table.Parts())); err == nil || errors.As(err, new(*viewError)) {
		return f.errorAt(n.Table[0].Span, "the lake has a table or view %s: give this one another name", n.Table)
	}
	job, err := d.s.compile(jobLake{ctx, d.s.lake}, "", f.src, dialect)
	if err != nil {
		return f.located(err)
	}
	d.tables[key] = &declaration{table: job.Tables[0]}
	return out.Done(n.Table.String()+" is declared for this session", 0)
}

// drop forgets a table, and reports whether it was declared.
func (d *declarations) drop(ctx context.Context, name syntax.Name) (bool, error) {
	if d.tables[nameKey(name)] == nil {
		return false, nil
	}
	delete(d.tables, nameKey(name))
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
		rows, err = d.s.loader.current(ctx, t.table, false)
	default:
		rows, err = d.s.loader.topic(ctx, t.connection, t.topic)
	}
	if err == nil {
		t.rows = rows
	}
	return rows, err
}

// show makes a declared table a view of DuckDB's. Its computed columns have Spark's meaning, and are computed first.
func (d *declarations) show(ctx context.Context, r ref) error {
	t, err := d.read(ctx, r.String())
	if err != nil {
		return err
	}
	if t.Projections != nil {
		all := &syntax.Query{Body: &syntax.Select{Items: []*syntax.SelectItem{{X: &syntax.Star{}}}, From: []syntax.Table{&syntax.TableName{Name: syntax.NewName("t")}}}}
		printed, err := d.s.printer.query(all, ducksql.Options{Readable: true, Table: func(syntax.Table) (*ducksql.Table, error) { return t, nil }})
		if err != nil {
			return err
		}
		named, shown := d.s.named, d.s.shown // of the query that names the table
		q, err := d.s.preparePrinted(ctx, printed, "")
		if d.s.named, d.s.shown = named, shown; err != nil {
			return err
		}
		name, err := d.s.loader.create(ctx, "AS "+q.text)
		if err != nil {
			return evaluatorsError(err)
		}
		*t = ducksql.Table{From: name, Columns: printed.Columns}
	}
	return d.s.declare(ctx, r, "SELECT * FROM temp.main."+t.From, shownAt{})
}

// call declares the table that a call of topicFunction reads, and returns its name.
func (d *declarations) call(f *fragment, x *syntax.Call) (string, error) {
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
		text, err := f.constant(arg, "a string", syntax.String)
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
		return "", f.errorAt(x.Span, "write %s('TOPIC'), or %[1]s('TOPIC', connection => 'NAME')", topicFunction)
	}
	t := &declaration{topic: values["topic"], connection: cmp.Or(values["connection"], "default")}
	name := fmt.Sprintf("weir: topic %x of %x", t.topic, t.connection) // names ignore letter case, and topics do not
	if d.tables[name] == nil {
		d.tables[name] = t
	}
	return name, nil
}

// named returns a fragment in which each call of topicFunction has become the name of its table.
func (d *declarations) named(f *fragment) (*fragment, error) {
	for i, tok := range f.toks {
		if !tok.Is(topicFunction) || !f.token(i+1).Is("(") {
			continue
		}
		end := i
		for !f.token(end).Is(")") && f.token(end).Kind != syntax.EndToken {
			end++
		}
		part := f.part(syntax.Span{From: tok.From, To: f.token(end).To})
		x, err := syntax.ParseExpr(part.src, syntax.DuckDB)
		call, ok := x.(*syntax.Call)
		if err != nil || !ok {
			return nil, f.errorAt(tok.Span, "%s takes only strings", topicFunction)
		}
		name, err := d.call(part, call)
		if err != nil {
			return nil, err
		}
		rest := *f
		rest.src = f.src[:tok.From] + ident(name) + f.src[f.token(end).To:]
		rest.toks = lex(rest.src)
		return d.named(&rest)
	}
	return f, nil
}
