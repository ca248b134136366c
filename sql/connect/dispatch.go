package connect

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// An answer is the outcome of an execution. At most one field is set.
type answer struct {
	result   *sql.Result
	batch    *column.Batch
	response *wire.ExecutePlanResponse // without its ids
}

// execute runs a plan, once.
func (s *session) execute(ctx context.Context, plan *wire.Plan) (a answer, err error) {
	if plan == nil || plan.Root == nil && plan.Command == nil {
		return a, errNoPlan
	}
	if isQueryCommand(plan.Command) {
		return s.queryCommand(ctx, plan.Command)
	}
	err = s.do(ctx, func(r *request) (err error) {
		if plan.Command != nil {
			a.response, err = r.command(plan.Command)
		} else {
			a, err = r.evaluate(plan.Root)
		}
		return err
	})
	return a, err
}

var errNoPlan = wire.Errorf(wire.InvalidPlanInput, "", "the request has no plan")

// extension returns the message of an extension if it is a T, and otherwise nil.
func extension[T any](e *wire.Extension) *T {
	if e == nil {
		return nil
	}
	message, _ := e.Message.(*T)
	return message
}

// command returns nil if a command has no response.
func (r *request) command(c *wire.Command) (*wire.ExecutePlanResponse, error) {
	switch delta := extension[wire.DeltaCommand](c.Extension); {
	case c.SQLCommand != nil:
		relation, err := r.sqlCommand(c.SQLCommand.Input)
		return &wire.ExecutePlanResponse{SQLCommandResult: &wire.OfRelation{Relation: relation}}, err
	case c.WriteOperation != nil && c.WriteOperation.Table != nil:
		return nil, r.saveTable(c.WriteOperation)
	case c.WriteOperation != nil:
		return nil, r.saveAndInvalidate(c.WriteOperation)
	case c.WriteOperationV2 != nil:
		return nil, r.writeTo(c.WriteOperationV2)
	case c.MergeIntoTableCommand != nil:
		return nil, r.mergeInto(c.MergeIntoTableCommand)
	case c.CreateDataFrameView != nil:
		return nil, r.createView(c.CreateDataFrameView)
	case c.RegisterFunction != nil:
		return nil, r.registerFunction(c.RegisterFunction)
	case c.CheckpointCommand != nil:
		relation, err := r.checkpoint(c.CheckpointCommand)
		return &wire.ExecutePlanResponse{CheckpointCommandResult: &wire.OfCachedRelation{Relation: relation}}, err
	case c.RemoveCachedRemoteRelationCommand != nil:
		return nil, r.removeCached(c.RemoveCachedRemoteRelationCommand.Relation)
	case delta != nil:
		return nil, r.deltaCommand(delta)
	}
	return nil, wire.Unsupported(wire.Kind(c), wire.UseSpark)
}

// evaluate computes the root of a plan. Only there may a relation have an effect.
func (r *request) evaluate(root *wire.Relation) (a answer, err error) {
	switch delta := extension[wire.DeltaRelation](root.Extension); {
	case root.ShowString != nil:
		a.batch, err = r.show(root.ShowString, display.text)
	case root.HTMLString != nil:
		m := root.HTMLString
		a.batch, err = r.show(&wire.ShowString{Input: m.Input, NumRows: m.NumRows, Truncate: m.Truncate}, display.html)
	case root.Catalog != nil:
		a.batch, err = r.catalogCall(root.Catalog)
	case delta != nil && changesTable(delta):
		a.batch, err = r.deltaChange(delta)
	default:
		a.result, err = r.query(root)
	}
	return a, err
}

func (r *request) query(relation *wire.Relation) (*sql.Result, error) {
	f, err := r.batchFrame(relation)
	if err != nil {
		return nil, err
	}
	return r.runFrame(f.Query, f.Fields)
}

// runFrame runs a query, and gives its result the names, nullability and metadata of a DataFrame's columns.
func (r *request) runFrame(q *syntax.Query, fields []column.Field) (*sql.Result, error) {
	out, err := r.run(q)
	if err != nil {
		return nil, err
	}
	for i, f := range fields {
		if i >= len(out.Schema.Fields) || !sameLayout(f.Type, out.Schema.Fields[i].Type) {
			out.Close()
			return nil, fmt.Errorf("the type of column %s changed while the query was planned: run it again", f.Name)
		}
	}
	out.Schema = column.NewSchema(fields...)
	return out, nil
}

// Source implements frames.Env.
func (r *request) Source(relation *wire.Relation) (*frames.Source, error) {
	source, err := r.leaf(relation)
	if err == nil && relation.CachedRemoteRelation == nil { // Any client says when it is done with such a one.
		r.lifetimes.holdFor(relation, source.Table)
	}
	return source, err
}

func (r *request) leaf(relation *wire.Relation) (*frames.Source, error) {
	switch read, delta := relation.Read, extension[wire.DeltaRelation](relation.Extension); {
	case read != nil && read.IsStreaming:
		return r.readStream(r.inItsDatabase(relation))
	case read != nil && read.NamedTable != nil:
		return r.readNamed(relation)
	case relation.Catalog != nil && relation.Catalog.CreateTable != nil: // The client has run it before.
		return r.readTable(&wire.NamedTable{UnparsedIdentifier: relation.Catalog.CreateTable.TableName})
	case read != nil && read.DataSource != nil:
		r.loaded = append(r.loaded, read.DataSource)
		return r.read(read.DataSource, relation.Common)
	case relation.Parse != nil:
		return r.parse(relation.Parse)
	case relation.LocalRelation != nil:
		return r.local(relation.LocalRelation)
	case relation.CachedRemoteRelation != nil && hasAnyPrefix(relation.CachedRemoteRelation.RelationID, batchPrefix):
		return r.batchSource(relation.CachedRemoteRelation.RelationID)
	case relation.CachedRemoteRelation != nil:
		return r.cached(relation.CachedRemoteRelation)
	case delta != nil && !changesTable(delta):
		return r.deltaSource(delta)
	}
	return nil, wire.Unsupported(wire.Kind(relation)+" in this place", wire.UseSpark)
}
