package duck

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"
	_ "unsafe" // for go:linkname

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/duckdb/duckdb-go/v2"
	"github.com/duckdb/duckdb-go/v2/mapping"

	"github.com/weirstream/weir/sql/internal/result"
)

// The driver computes every result whole, and does not export how it reads one. These are its own functions, so that
// both ways give the same types, values and errors. test/lint fails when the driver is upgraded.
// Unlike the driver, this file does not pass the context to user-defined functions.

//go:linkname typeName github.com/duckdb/duckdb-go/v2.logicalTypeString
func typeName(mapping.LogicalType) string

//go:linkname attachChunk github.com/duckdb/duckdb-go/v2.(*DataChunk).initFromDuckDataChunk
func attachChunk(to *duckdb.DataChunk, chunk mapping.DataChunk, writable bool) error

//go:linkname parseError github.com/duckdb/duckdb-go/v2.getDuckDBError
func parseError(message string) error

//go:linkname interruptibly github.com/duckdb/duckdb-go/v2.runWithCtxInterrupt
func interruptibly(ctx context.Context, conn mapping.Connection, run func(context.Context) error) error

// privateField returns a field of one of the driver's structs.
func privateField[T any](of any, name string) (value T, err error) {
	field := reflect.ValueOf(of).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return value, errors.New("this version of duckdb-go is not supported: build with the one in Weir's go.mod")
	}
	return *(*T)(field.Addr().UnsafePointer()), nil
}

// StreamIncrementally is Stream for a result that need not fit into memory. DuckDB computes only a few megabytes ahead
// of out. So an error can follow some rows, and out must not use the DB.
func (db *DB) StreamIncrementally(ctx context.Context, q Query, out result.Output) error {
	err := db.Conn.Raw(func(c any) error {
		conn, err := privateField[mapping.Connection](c, "conn")
		if err != nil {
			return err
		}
		return interruptibly(ctx, conn, func(ctx context.Context) error {
			// database/sql would close the connection after a panic.
			return result.Unbroken(func() error { return executeStreaming(ctx, c.(*duckdb.Conn), q, out) })
		})
	})
	if errors.As(err, new(*duckdb.Error)) {
		return db.Explain(errors.Join(ctx.Err(), err))
	}
	return err
}

func executeStreaming(ctx context.Context, conn *duckdb.Conn, q Query, out result.Output) error {
	statement, err := conn.PrepareContext(ctx, q.Text)
	if err != nil {
		return err
	}
	defer statement.Close()
	args := make([]driver.NamedValue, len(q.Args))
	for i, arg := range q.Args {
		args[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
		if named, ok := arg.(sql.NamedArg); ok {
			args[i].Name, args[i].Value = named.Name, named.Value
		}
		if conn.CheckNamedValue(&args[i]) != nil { // as database/sql does
			if args[i].Value, err = driver.DefaultParameterConverter.ConvertValue(args[i].Value); err != nil {
				return err
			}
		}
	}
	if err := statement.(*duckdb.Stmt).BindWithCtx(ctx, args); err != nil {
		return err
	}
	prepared, err := privateField[*mapping.PreparedStatement](statement, "preparedStmt")
	if err != nil {
		return err
	}
	var rows mapping.Result
	defer mapping.DestroyResult(&rows)
	// DuckDB has deprecated this call, but the bindings have no other way to stream.
	if bindings.ExecutePreparedStreaming(*prepared, &rows) == mapping.StateError {
		return parseError(mapping.ResultError(&rows))
	}
	return sendResult(ctx, &rows, out)
}

// sendResult gives out nothing if the query fails before its first row.
func sendResult(ctx context.Context, rows *mapping.Result, out result.Output) error {
	cols := make([]result.Column, mapping.ColumnCount(rows))
	for i := range cols {
		of := mapping.ColumnLogicalType(rows, mapping.IdxT(i))
		cols[i] = result.Column{Name: mapping.ColumnName(rows, mapping.IdxT(i)), Type: typeName(of)}
		mapping.DestroyLogicalType(&of)
	}
	var chunk mapping.DataChunk
	defer mapping.DestroyDataChunk(&chunk)
	for first := true; ctx.Err() == nil; first = false {
		mapping.DestroyDataChunk(&chunk)
		chunk = mapping.FetchChunk(*rows)
		if message := mapping.ResultError(rows); message != "" {
			return parseError(message)
		}
		if first {
			if err := out.Columns(cols); err != nil {
				return err
			}
		}
		if chunk.Ptr == nil {
			return out.End()
		}
		if err := sendChunk(chunk, out); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func sendChunk(raw mapping.DataChunk, out result.Output) error {
	var chunk duckdb.DataChunk
	if err := attachChunk(&chunk, raw, false); err != nil {
		return err
	}
	values := make([]any, chunk.ColumnCount())
	for row := range chunk.GetSize() {
		for i := range values {
			v, err := chunk.GetValue(i, row)
			if err != nil {
				return err
			}
			if bits, ok := v.(duckdb.Bit); ok {
				v = bits.String()
			}
			values[i] = v
		}
		if err := out.Row(values); err != nil {
			return err
		}
	}
	return nil
}
