package duck

import (
	"context"
	"database/sql/driver"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// Rows are those of a query, in a file of the session.
type Rows struct {
	N      int64
	File   string
	Schema *deltalake.Schema
	All    iter.Seq2[*deltalake.Batch, error]
	Drop   func()
}

// Spool runs a query and keeps its rows in a file, so that they are read as often as a
// commit is tried.
func (db *DB) Spool(ctx context.Context, q Query) (*Rows, error) {
	f, err := os.CreateTemp(db.Temp, "rows-*.parquet")
	if err != nil {
		return nil, err
	}
	name := f.Name()
	r := &Rows{File: name, Drop: func() { os.Remove(name) }}
	if err = f.Close(); err == nil {
		r.N, err = db.Copy(ctx, q, name)
	}
	if err != nil {
		r.Drop()
		return nil, err
	}
	r.All = deltalake.ReadParquet(ctx, deltalake.NewFolderStore(db.Temp), filepath.Base(name))
	for b, err := range r.All {
		if err != nil {
			r.Drop()
			return nil, err
		}
		r.Schema = b.Schema
		break
	}
	return r, nil
}

// Copy writes the rows of a query to a file and returns how many they are.
func (db *DB) Copy(ctx context.Context, q Query, name string) (int64, error) {
	q, err := db.exact(ctx, q)
	var res driver.Result
	if err == nil {
		res, err = db.Conn.ExecContext(ctx,
			"COPY ("+q.Text+"\n) TO "+sqltext.Literal(name)+" (FORMAT parquet, COMPRESSION lz4_raw)", q.Args...)
	}
	if err != nil {
		return 0, WithoutLine(db.Explain(err))
	}
	return res.RowsAffected()
}

// exactly are the types that hold what Parquet would round or make bytes of.
var exactly = map[string]string{"HUGEINT": "DECIMAL(38, 0)", "UHUGEINT": "DECIMAL(38, 0)", "UUID": "VARCHAR", "ENUM": "VARCHAR"}

// exact gives the columns of a query types whose values a file keeps as they are.
func (db *DB) exact(ctx context.Context, q Query) (Query, error) {
	if q.DeltaTypes {
		return q, nil
	}
	r := &result.Shape{}
	if err := db.Stream(ctx, q.withoutRows(), r); err != nil {
		return q, err
	}
	var cols, names []string
	changed := false
	for i, c := range r.Cols {
		from := "c" + strconv.Itoa(i)
		as := sqltext.Rewrite(c.Type, func(t syntax.Token, written string) string {
			if to := exactly[t.Text]; t.Kind == syntax.WordToken && to != "" {
				return to
			}
			return written
		})
		names = append(names, from)
		if as != c.Type {
			from, changed = "CAST("+from+" AS "+as+")", true
		}
		cols = append(cols, from+" AS "+sqltext.Ident(c.Name))
	}
	if changed {
		q.Text = fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(cols, ", "), q.Text, strings.Join(names, ", "))
	}
	return q, nil
}
