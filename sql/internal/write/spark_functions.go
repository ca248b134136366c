package write

import (
	"database/sql/driver"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
)

// sparkPrefix starts the names under which DuckDB calls the functions of flows.
const sparkPrefix = "weir: "

// notRegistered are functions that only flows have, and those that would answer otherwise than DuckDB's of the same
// name for most arguments.
var notRegistered = []string{"optional", "origin", "tick", "dayofweek", "weekday", "regexp_replace", "regexp_extract", "regexp_extract_all"}

var resultTypes = map[column.Kind]duckdb.Type{
	column.KindBoolean: duckdb.TYPE_BOOLEAN, column.KindLong: duckdb.TYPE_BIGINT, column.KindDouble: duckdb.TYPE_DOUBLE,
	column.KindString: duckdb.TYPE_VARCHAR, column.KindBinary: duckdb.TYPE_BLOB, column.KindDate: duckdb.TYPE_DATE,
	column.KindTimestamp: duckdb.TYPE_TIMESTAMP_TZ,
}

// registerFunction makes a function of flows known to the session's DuckDB, if there is one that takes so many
// arguments and
// has a result of a fixed, primitive type.
func (w *Writer) registerFunction(name string, arguments int) (ok bool, err error) {
	fn := dialect.FlowKernels()[name]
	if fn == nil || arguments < fn.Least || arguments > fn.Most || fn.Type == nil || slices.Contains(notRegistered, name) {
		return false, nil
	}
	result, ok := resultTypes[fn.Type.Kind]
	if !ok || w.registered[name] {
		return ok, nil
	}
	f := &sparkFunction{db: w.db, name: name, fn: fn, config: duckdb.ScalarFuncConfig{SpecialNullHandling: fn.Nulls}}
	if f.config.ResultTypeInfo, err = duckdb.NewTypeInfo(result); err != nil {
		return false, err
	}
	if f.config.VariadicTypeInfo, err = duckdb.NewTypeInfo(duckdb.TYPE_ANY); err != nil {
		return false, err
	}
	err = duckdb.RegisterScalarUDF(w.db.Conn, sparkPrefix+name, f)
	w.registered[name] = err == nil
	return err == nil, err
}

// A sparkFunction lets DuckDB call a function of flows, from any of its threads.
type sparkFunction struct {
	db     *duck.DB
	name   string
	fn     *expr.Function
	config duckdb.ScalarFuncConfig
}

func (f *sparkFunction) Config() duckdb.ScalarFuncConfig { return f.config }

func (f *sparkFunction) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{RowExecutor: func(values []driver.Value) (value any, err error) {
		err = result.Unbroken(func() error { // a panic on a thread of DuckDB's would end the process
			value, err = f.call(values)
			return err
		})
		return value, err
	}}
}

func (f *sparkFunction) call(values []driver.Value) (any, error) {
	args := make([]column.Scalar, len(values))
	timed := f.fn.Type.Kind == column.KindTimestamp
	for i, v := range values {
		if args[i] = scalarOf(v); v != nil && args[i].Kind == column.NullScalar {
			return nil, fmt.Errorf("%s does not take %s", f.name, result.Text(v, ""))
		}
		timed = timed || args[i].Kind == column.TimeScalar
	}
	if timed && f.db.Zone != "" {
		return nil, fmt.Errorf("the time zone of this session is %s, and %s computes in UTC: use DuckDB's functions, or SET TimeZone = 'UTC' first", f.db.Zone, f.name)
	}
	x, err := f.fn.Row(args, expr.ANSI)
	if err != nil || x.Kind == column.NullScalar {
		return nil, err
	}
	switch f.fn.Type.Kind {
	case column.KindBoolean:
		return x.Int != 0, nil
	case column.KindLong:
		return x.Int, nil
	case column.KindDouble:
		return x.Real, nil
	case column.KindString:
		return x.Str, nil
	case column.KindBinary:
		return []byte(x.Str), nil
	case column.KindDate:
		return time.Unix(x.Int*24*60*60, 0).UTC(), nil
	case column.KindTimestamp:
		return time.UnixMicro(x.Int).UTC(), nil
	default:
		return nil, fmt.Errorf("%s has a result of type %s", f.name, f.fn.Type)
	}
}

// scalarOf returns a value of DuckDB's driver for deltalake. It is null where deltalake has no such value.
func scalarOf(v any) column.Scalar {
	switch v := v.(type) {
	case bool:
		return column.BoolOf(v)
	case string:
		return column.TextOf(v)
	case []byte:
		return column.TextOf(string(v))
	case time.Time:
		return column.Scalar{Kind: column.TimeScalar, Int: v.UnixMicro()}
	case float32:
		return column.Scalar{Kind: column.FloatScalar, Real: float64(v)}
	case float64:
		return column.Scalar{Kind: column.FloatScalar, Real: v}
	case int32:
		return column.Scalar{Kind: column.IntScalar, Int: int64(v)}
	case int64:
		return column.Scalar{Kind: column.IntScalar, Int: v}
	case int8, int16, uint8, uint16, uint32, uint64, *big.Int, duckdb.Decimal:
		if x, ok := column.NumberOf(result.Text(v, "")); ok {
			return x
		}
	}
	return column.Scalar{}
}
