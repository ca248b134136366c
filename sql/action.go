package sql

import (
	"context"
	"database/sql/driver"

	"github.com/duckdb/duckdb-go/v2"
)

// DeclareAction gives the session's DuckDB a function from BIGINT to BOOLEAN that has an effect. run is called once for
// each row whose argument is not null, on any thread.
func (s *Session) DeclareAction(ctx context.Context, name string, run func(int64) (bool, error)) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	return duckdb.RegisterScalarUDF(s.db.Conn, name, action(run))
}

type action func(int64) (bool, error)

func (a action) Config() duckdb.ScalarFuncConfig {
	argument, _ := duckdb.NewTypeInfo(duckdb.TYPE_BIGINT) // primitive types give no error
	result, _ := duckdb.NewTypeInfo(duckdb.TYPE_BOOLEAN)
	return duckdb.ScalarFuncConfig{InputTypeInfos: []duckdb.TypeInfo{argument}, ResultTypeInfo: result, Volatile: true}
}

func (a action) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{RowExecutor: func(args []driver.Value) (any, error) { return a(args[0].(int64)) }}
}
