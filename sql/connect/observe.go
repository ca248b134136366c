package connect

import (
	"cmp"
	"context"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
)

// An Observer records the lineage of one session.
type Observer interface {
	// Follow gets each statement before it runs, and record is called if it has succeeded. find returns the full name
	// of a table and its columns, or no name for rows that only the session has.
	Follow(_ syntax.Statement, find func(syntax.Name) (syntax.Name, []string)) (record func(context.Context) error)
}

// observe shows a statement to the session's Observer. The caller calls succeeded if the statement does. Neither can
// fail the script.
func (r *request) observe(statement syntax.Statement) (succeeded func()) {
	if r.server.Observe == nil {
		return func() {}
	}
	var record func(context.Context) error
	err := sql.Unbroken(func() error {
		if r.observer == nil {
			app, _ := r.config.get("spark.app.name")
			r.observer = r.server.Observe(r.key.user, app)
		}
		record = r.observer.Follow(inlineViews(r, statement), r.finderForLineage())
		return nil
	})
	return func() {
		if err == nil {
			err = record(context.WithoutCancel(r.ctx)) // what is written stays, even if the script is stopped now
		}
		if err != nil && !r.warned["lineage"] {
			r.warned["lineage"] = true
			r.server.Log.Warn("the script's lineage is incomplete, so plans and erasures may miss it", "reason", err)
		}
	}
}

// finderForLineage returns the function that finds the tables of one statement. A table that is addressed by its folder
// in the lake gets the name that it has in the catalog.
func (r *request) finderForLineage() func(syntax.Name) (syntax.Name, []string) {
	opened := map[string]*sql.TableInfo{} // the lineage of a MERGE asks again for each column
	return func(name syntax.Name) (_ syntax.Name, columns []string) {
		if r.sql.IsTemporary(name) {
			return nil, nil
		}
		key := name.String()
		if opened[key] == nil {
			info, _ := r.lookupTable(name) // The statement reports what is wrong with its table.
			opened[key] = cmp.Or(info, new(sql.TableInfo))
		}
		for _, f := range opened[key].Columns {
			columns = append(columns, f.Name)
		}
		if isDeltaPath(name) && r.folderName(name[1].Name) != nil {
			name = r.folderName(name[1].Name)
		}
		return r.withDatabase(name), columns
	}
}

// observeRows tells the Observer that the rows of a temporary table are those of a query, by position. It returns a
// drop that also makes the Observer forget the table.
func (r *request) observeRows(rows *frames.Source, q *syntax.Query, drop func()) func() {
	table, ok := rows.Table.(*syntax.TableName)
	if !ok || r.server.Observe == nil {
		return drop
	}
	r.observe(&syntax.CreateView{Temporary: true, View: table.Name, Query: q})()
	return func() {
		drop()
		r.observe(&syntax.Drop{Kind: "VIEW", Name: table.Name})
	}
}
