package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// A Project is what a query takes from its project, beside the dialect and the parameters of its request.
type Project struct {
	Session   dialect.Settings
	Functions python.Remote
}

// Compile returns the job of a query that a server runs for somebody who may not send code. It reads only the tables of
// the lake that they may read, and topics of named connections. The error is an *api.Error.
func Compile(ctx context.Context, req api.FollowRequest, p Project, reader access.LakeAccess) (*sqljob.Job, error) {
	library, err := p.Functions.Open()
	if err != nil {
		return nil, api.Wrap(api.Refused, err)
	}
	reader.OnlyLake = true
	tables := &guardedLake{Lake: sqljob.TablesOf(ctx, builtin.Openers(), func(context.Context) (string, error) { return reader.Lake, nil })}
	tables.functions = reader.Tables(ctx, tables.Lake)
	tables.mayRead = func(name string) error { return reader.MayRead(ctx, name) }
	job, err := sqljob.Compile(ctx, "query", []byte(req.Statements), sqljob.Options{
		Connectors: builtin.Connectors(), Tables: tables,
		Dialect: req.Dialect, Session: p.Session, Params: req.Params, Library: library,
	})
	if faults, ok := errors.AsType[flowjob.Faults](err); ok {
		e := &api.Error{Code: api.InvalidSource, Message: faults[0].Text, Position: &api.Position{Line: faults[0].Line, Column: faults[0].Column}}
		if tables.denied != nil && len(faults) == 1 {
			e.Code = api.Forbidden
		}
		return nil, e
	}
	if err == nil {
		err = Check(job)
	}
	if err == nil && len(job.Compiled.Explained) > 0 {
		err = errors.New("EXPLAIN has no rows to follow: use weir explain, or weir sql --follow")
	}
	if err != nil {
		return nil, api.Wrap(api.InvalidSource, err)
	}
	if err := confine(job, tables.mayRead); err != nil {
		return nil, err
	}
	return job, MayRead(ctx, job, reader)
}

// MayRead returns why the present grants do not allow reading the tables and topics of a query, or nil.
func MayRead(ctx context.Context, job *sqljob.Job, reader access.LakeAccess) error {
	p, err := reader.Permit(ctx)
	if err != nil {
		return err
	}
	for _, n := range job.Compiled.Plan.Nodes {
		var options spec.Values
		switch op := n.Op.(type) {
		case plan.Scan:
			options = op.Source.Options
		case plan.LookupTable:
			options = spec.Values{"table": {op.Table}}
		}
		for option, kind := range datasetOptions {
			for _, name := range options[option] {
				err = cmp.Or(err, p.May(ctx, "this reads", spec.Dataset{Kind: kind, Name: name}, catalog.Select))
			}
		}
	}
	return api.Wrap(api.Forbidden, err)
}

// datasetOptions are those of the connectors that checkSource admits.
var datasetOptions = map[string]spec.DatasetKind{
	"table": spec.LakeTable, "topic": spec.Topic, "topic_pattern": spec.TopicPattern,
}

// A guardedLake finds the tables that may be read, and remembers that another one was asked for.
type guardedLake struct {
	streaming.Lake
	mayRead func(table string) error
	denied  error

	functions streaming.Lake // has those that may be called
}

// Function implements streaming.FunctionLake.
func (l *guardedLake) Function(name string) (*udf.Routine, error) {
	return streaming.FunctionOf(l.functions, name)
}

func (l *guardedLake) Table(name string) (*streaming.LakeTable, error) {
	if err := l.mayRead(name); err != nil {
		l.denied = err
		return nil, err
	}
	return l.Lake.Table(name)
}

// confine refuses what a compiled query must not do.
func confine(job *sqljob.Job, mayRead func(table string) error) error {
	c := job.Compiled
	for _, w := range c.Warnings {
		if w.Code == streaming.Unsubstituted { // the events of a query have no warnings
			at := &api.Position{Line: w.Line, Column: w.Column}
			return &api.Error{Code: api.InvalidSource, Message: w.Message, Position: at}
		}
	}
	if i := slices.IndexFunc(c.Functions, func(f *udf.Function) bool { return f.Local }); i >= 0 {
		return api.Errorf(api.Forbidden, "%s is a Python function, and a query on this server cannot declare one: "+
			"use weir sql --follow on your own machine", c.Functions[i].Name)
	}
	if queue := c.Plan.Errors.Queue.Name; queue != "" {
		return api.Errorf(api.Forbidden, "following a query writes nothing, and the dead-letter queue would write to %s: use SET 'errors' = 'drop'", queue)
	}
	if err := checkNoSecret(slices.Collect(maps.Values(c.Parameters))); err != nil {
		return api.Wrap(api.Forbidden, err)
	}
	for _, n := range c.Plan.Nodes {
		var err error
		switch op := n.Op.(type) {
		case plan.Scan:
			err = checkSource(op.Source, mayRead)
		case plan.LookupTable:
			if op.Table == "" {
				err = otherConnector(cmp.Or(op.Database.Name, "http"))
			} else {
				err = checkSource(plan.Connector{Name: "delta", Options: spec.Values{"table": {op.Table}}}, mayRead)
			}
		}
		if err != nil {
			at := (&syntax.Error{Pos: n.Pos}).In(job.SQL)
			return &api.Error{Code: api.Forbidden, Message: err.Error(), Position: &api.Position{Line: at.Line, Column: at.Column}}
		}
	}
	return nil
}

func checkSource(c plan.Connector, mayRead func(table string) error) error {
	if err := checkNoSecret(slices.Concat(slices.Collect(maps.Values(c.Options))...)); err != nil {
		return err
	}
	switch c.Name {
	case "kafka":
		return replay.CheckNamedConnection(c)
	case "delta":
		return mayRead(spec.Values(c.Options).Text("table"))
	}
	return otherConnector(c.Name)
}

func otherConnector(name string) error {
	return fmt.Errorf("this server reads only its lake and the topics of its connections, and not the connector %s: use weir sql --follow on your own machine", name)
}

func checkNoSecret(values []string) error {
	if i := slices.IndexFunc(values, secret.Refers); i >= 0 {
		return fmt.Errorf("a query on this server cannot use the secret %s: name one of the cluster's connections", values[i])
	}
	return nil
}
