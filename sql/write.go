package sql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

// existing opens a table that must be there.
func (s *Session) existing(ctx context.Context, path []string) (*deltalake.Table, error) {
	t, err := s.lake.open(ctx, path)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, s.lake.unknown(strings.Join(path, "."))
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", strings.Join(path, "."), err)
	}
	return t, nil
}

// rows are those of a query, in a file of the session.
type rows struct {
	n      int64
	file   string
	schema *deltalake.Schema
	all    iter.Seq2[*deltalake.Batch, error]
	drop   func()
}

// written runs a query and keeps its rows in a file, so that they are read as often as a
// commit is tried.
func (s *Session) written(ctx context.Context, q query) (*rows, error) {
	f, err := os.CreateTemp(s.temp, "rows-*.parquet")
	if err != nil {
		return nil, err
	}
	name := f.Name()
	r := &rows{file: name, drop: func() { os.Remove(name) }}
	if err = f.Close(); err == nil {
		r.n, err = s.copy(ctx, q, name)
	}
	if err != nil {
		r.drop()
		return nil, err
	}
	r.all = deltalake.ReadParquet(ctx, deltalake.NewFolderStore(s.temp), filepath.Base(name))
	for b, err := range r.all {
		if err != nil {
			r.drop()
			return nil, err
		}
		r.schema = b.Schema
		break
	}
	return r, nil
}

// copy writes the rows of a query to a file and returns how many they are.
func (s *Session) copy(ctx context.Context, q query, name string) (int64, error) {
	q, err := s.exact(ctx, q)
	var res driver.Result
	if err == nil {
		res, err = s.conn.ExecContext(ctx, "COPY ("+q.text+"\n) TO "+literal(name)+" (FORMAT parquet, COMPRESSION lz4_raw)", q.args...)
	}
	if err != nil {
		return 0, withoutLine(s.explain(err))
	}
	return res.RowsAffected()
}

// withoutLine removes the excerpt from an error of DuckDB's, for a query that the user did not write.
func withoutLine(err error) error {
	said, _, cut := strings.Cut(err.Error(), "\n\nLINE")
	if !cut {
		return err
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: said}
	}
	return errors.New(said)
}

// exactly are the types that hold what Parquet would round or make bytes of.
var exactly = map[string]string{"HUGEINT": "DECIMAL(38, 0)", "UHUGEINT": "DECIMAL(38, 0)", "UUID": "VARCHAR", "ENUM": "VARCHAR"}

// exact gives the columns of a query types whose values a file keeps as they are.
func (s *Session) exact(ctx context.Context, q query) (query, error) {
	r := &shape{}
	if err := s.answer(ctx, query{"SELECT * FROM (" + q.text + "\n) LIMIT 0", q.args}, r); err != nil {
		return q, err
	}
	var cols, names []string
	changed := false
	for i, c := range r.cols {
		from := "c" + strconv.Itoa(i)
		as := rewritten(c.Type, func(t syntax.Token, written string) string {
			if to := exactly[t.Text]; t.Kind == syntax.WordToken && to != "" {
				return to
			}
			return written
		})
		names = append(names, from)
		if as != c.Type {
			from, changed = "CAST("+from+" AS "+as+")", true
		}
		cols = append(cols, from+" AS "+ident(c.Name))
	}
	if changed {
		q.text = fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(cols, ", "), q.text, strings.Join(names, ", "))
	}
	return q, nil
}

// did tells whether the statement that runs wrote to t before.
func (s *Session) did(t *deltalake.Table) bool {
	_, ok := t.Latest().TxnVersion(s.once)
	return ok && s.once != ""
}
