package result

import (
	"math/big"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
)

// Scalar returns a value of DuckDB's driver for deltalake. It is null where deltalake has no such value.
func Scalar(v any) column.Scalar {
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
		if x, ok := column.NumberOf(Text(v, "")); ok {
			return x
		}
	}
	return column.Scalar{}
}
