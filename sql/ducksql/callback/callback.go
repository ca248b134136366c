// Package callback lets DuckDB call the functions of a query that package ducksql has printed.
//
// Concurrency: a Registry belongs to one connection, which runs one query at a time. Durability: none.
package callback

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
)

// A Registry has the callbacks of the query that a connection runs. DuckDB cannot forget a function, so it gets only
// one for each result type.
type Registry struct {
	conn       *sql.Conn
	registered map[string]bool
	current    atomic.Pointer[ducksql.Query]
}

// NewRegistry returns the registry of a connection. A database can have only one.
func NewRegistry(conn *sql.Conn) *Registry {
	return &Registry{conn: conn, registered: map[string]bool{}}
}

// Use prepares the connection for a query. The text of an earlier one must not run any more.
func (r *Registry) Use(q *ducksql.Query) (err error) {
	r.current.Store(q)
	for _, c := range q.Callbacks {
		if r.registered[c.Function()] {
			continue
		}
		f := &function{registry: r, config: duckdb.ScalarFuncConfig{SpecialNullHandling: true, Volatile: c.Volatile}}
		if f.config.ResultTypeInfo, err = TypeInfo(c.Result); err != nil {
			return err
		}
		if f.config.VariadicTypeInfo, err = duckdb.NewTypeInfo(duckdb.TYPE_ANY); err != nil {
			return err
		}
		if err := duckdb.RegisterScalarUDF(r.conn, c.Function(), f); err != nil {
			return err
		}
		r.registered[c.Function()] = true
	}
	return nil
}

// Register gives DuckDB a function that any query can call by a name, with arguments of fixed types.
func (r *Registry) Register(name string, c *ducksql.Callback, volatile bool) (err error) {
	f := &function{only: c, config: duckdb.ScalarFuncConfig{SpecialNullHandling: true, Volatile: volatile}}
	if f.config.ResultTypeInfo, err = TypeInfo(c.Result); err != nil {
		return err
	}
	for _, argument := range c.Arguments.Fields {
		info, err := TypeInfo(argument.Type)
		if err != nil {
			return err
		}
		f.config.InputTypeInfos = append(f.config.InputTypeInfos, info)
	}
	return duckdb.RegisterScalarUDF(r.conn, name, f)
}

// A function computes the callbacks of one result type, or only one, on any of DuckDB's threads.
type function struct {
	registry *Registry
	only     *ducksql.Callback
	config   duckdb.ScalarFuncConfig
}

func (f *function) Config() duckdb.ScalarFuncConfig { return f.config }

func (f *function) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{ChunkContextExecutor: func(_ context.Context, chunk *duckdb.ChunkIteratorState) (err error) {
		defer func() {
			if p := recover(); p != nil { // which would end the process on this thread
				err = fmt.Errorf("a bug in an expression: %v", p)
			}
		}()
		return f.compute(chunk)
	}}
}

var errForeign = errors.New("this function serves only the queries of the dialects spark and flink")

func (f *function) compute(chunk *duckdb.ChunkIteratorState) error {
	in := chunk.GetInputChunk()
	rows := in.GetSize()
	if rows == 0 {
		return nil
	}
	c, skipped := f.only, 0
	if c == nil {
		callbacks := f.registry.current.Load().Callbacks
		first, err := in.GetValue(0, 0)
		at, ok := first.(int32)
		if err != nil || !ok || at < 0 || int(at) >= len(callbacks) {
			return errForeign
		}
		c, skipped = callbacks[at], 1
	}
	args := column.NewBatch(c.Arguments)
	args.Len = rows
	for k, v := range args.Columns {
		for i := range rows {
			x, err := in.GetValue(k+skipped, i)
			if err == nil {
				err = Append(v, x)
			}
			if err != nil {
				return err
			}
		}
	}
	results, err := c.Compute(args)
	if err == nil {
		err = results.CheckText("result")
	}
	if err != nil {
		return err
	}
	i := 0
	for row, err := range chunk.Rows() {
		if err == nil {
			err = row.SetResult(Value(results, i))
		}
		if err != nil {
			return err
		}
		i++
	}
	return nil
}
