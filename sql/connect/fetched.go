package connect

import (
	"crypto/sha256"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
)

// sources are the temporary views of a session whose rows SQL cannot read by itself.
type sources []*fetchedView

// A fetchedView gets its rows anew before each statement that names it. Analysis needs none.
type fetchedView struct {
	key    [sha256.Size]byte
	name   string
	schema *column.Schema
	fetch  fetchFunc
	drop   func()
}

// A fetchFunc returns nil once yield has returned false.
type fetchFunc func(r *request, yield func(*column.Batch) bool) error

// fetchedSource returns the same view for equal definitions and columns.
func (r *request) fetchedSource(definition []byte, fields []column.Field, fetch fetchFunc) (*frames.Source, error) {
	key := sha256.Sum256(append(definition, frames.DDL(fields)...))
	at := slices.IndexFunc(r.sources, func(v *fetchedView) bool { return v.key == key })
	if at < 0 {
		name, schema := r.newName("source"), column.NewSchema(fields...)
		drop, err := r.sql.Keep(r.ctx, name, schema, deltalake.Batches())
		if err != nil {
			return nil, err
		}
		s, v := r.session, &fetchedView{key: key, name: name, schema: schema, drop: drop}
		at, s.sources = len(s.sources), append(s.sources, v)
		s.lifetimes.objects[name] = func() {
			v.drop()
			s.sources = slices.DeleteFunc(s.sources, func(other *fetchedView) bool { return other == v })
		}
	}
	r.sources[at].fetch = fetch
	return &frames.Source{Table: &syntax.TableName{Name: syntax.NewName(r.sources[at].name)}, Columns: fields}, nil
}

// fetchSources loads the views that a statement names.
func (r *request) fetchSources(statement syntax.Statement) error {
	if _, defines := statement.(*syntax.CreateView); defines || r.sources == nil {
		return nil
	}
	named := map[string]bool{}
	syntax.Walk(statement, func(n syntax.Node) bool {
		if table, ok := n.(*syntax.TableName); ok {
			named[table.Name[0].Name] = true
		}
		return true
	})
	for _, v := range r.sources {
		if !named[v.name] {
			continue
		}
		drop, err := r.sql.Keep(r.ctx, v.name, v.schema, func(yield func(*column.Batch, error) bool) {
			if err := v.fetch(r, func(b *column.Batch) bool { return yield(b, nil) }); err != nil {
				yield(nil, err)
			}
		})
		if err != nil {
			return err
		}
		v.drop() // the earlier rows
		v.drop = drop
	}
	return nil
}
