package connect

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
)

// A request is one turn at a session's engine. It is the frames.Env of its plans.
type request struct {
	*session
	ctx      context.Context
	frames   *frames.Translator
	resolver *resolve.Options   // nil after a statement
	loaded   []*wire.DataSource // by its plans

	namedByPath []string // the keys of the names that tableAt has returned for folders of the lake
}

// Resolver implements frames.Env.
func (r *request) Resolver() (resolve.Options, error) {
	if r.resolver == nil {
		var o resolve.Options
		err := r.withNewRights(func() (err error) {
			o, err = r.sql.Resolver(r.ctx)
			return err
		})
		if err != nil {
			return o, err
		}
		r.resolver = &o
	}
	return *r.resolver, nil
}

// withNewRights calls f again with a new DuckDB if a grant was revoked, unless that would lose temporary views.
func (r *request) withNewRights(f func() error) error {
	err := f()
	if !errors.Is(err, sql.ErrRightsChanged) || !r.sql.Releasable() {
		return err
	}
	if err := r.sql.Release(); err != nil {
		return err
	}
	return f()
}

// runText runs one statement in Spark's dialect. All statements of a request must pass through it.
func (r *request) runText(text string, out sql.Output) error {
	r.resolver = nil
	return r.withNewRights(func() error { return r.sql.Run(r.ctx, text, out) })
}

// run runs a statement. The caller closes the result of a query.
func (r *request) run(statement syntax.Statement) (*sql.Result, error) {
	folder, err := r.newFolderOf(statement)
	if err != nil {
		return nil, err
	}
	succeeded := r.observe(statement) // before caches hide its tables
	statement, done, err := r.withCaches(statement)
	if err == nil {
		err = r.fetchSources(statement)
	}
	if err != nil {
		return nil, err
	}
	out := new(sql.Result)
	if err = r.runText(syntax.Print(statement, syntax.Spark), out); err == nil {
		done()
		succeeded()
		if folder != nil {
			err = r.sql.MarkExternal(r.ctx, folder)
		}
		return out, err
	}
	out.Close()
	if e, ok := errors.AsType[*syntax.Error](err); ok && e.Code == syntax.Unexpected { // the script did not write it
		return nil, wire.Analysisf("", "%s", e.Message)
	}
	return nil, err
}

// Collect implements frames.Env.
func (r *request) Collect(statement syntax.Statement) (*column.Batch, error) {
	out, err := r.run(statement)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	return r.allRows(out)
}

// allRows returns a result in memory. That of a statement without one has no columns.
func (r *request) allRows(out *sql.Result) (*column.Batch, error) {
	if out.Schema == nil {
		return column.NewBatch(column.NewSchema()), nil
	}
	all := column.NewBatch(out.Schema)
	for b, err := range out.Batches(r.ctx) {
		if err != nil {
			return nil, err
		}
		for i, v := range b.Columns {
			for row := range b.Len {
				all.Columns[i].AppendFrom(v, row)
			}
		}
		all.Len += b.Len
	}
	return all, nil
}

// batchFrame translates a relation that must not be a stream.
func (r *request) batchFrame(relation *wire.Relation) (*frames.Frame, error) {
	f, err := r.frames.Relation(relation)
	if err == nil && f.Streaming {
		return nil, wire.Analysisf("", streamInBatch)
	}
	return f, err
}

// ownPrefix begins the names of the temporary objects that the server makes. Listings leave them out.
const ownPrefix = "weir: "

// newName returns an unused name for a temporary object.
func (r *request) newName(kind string) string {
	r.names++
	return fmt.Sprint(ownPrefix, kind, " ", r.names)
}
