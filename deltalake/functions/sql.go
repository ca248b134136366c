package functions

import (
	"crypto/rand"
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/clock"
)

// SQL has All and the further functions that package deltalake/dialect binds SQL to. That package checks the types of their
// arguments, and declares the result type of those that have none. Some replace a function of All that takes variants
// with one that takes typed values.
//
// Stored plans refer to these functions by name, so a name keeps its meaning. Where Flink's meaning differs from
// Spark's, it has a name that starts with "flink_".
var SQL = func() expr.Functions {
	s := set(maps.Clone(All))
	s.sqlText()
	s.sqlPatterns()
	s.sqlNumbers()
	s.sqlTimes()
	s.sqlCasts()
	s.sqlNested()
	s.sqlJSON()
	s.sqlArrays()
	s.sqlMaps()
	s.sqlLambdas()
	s.sqlRegexps()
	s.sqlStatistics()
	s.sparkCasts()
	s.sparkText()
	s.sparkFormats()
	s.sparkNumbers()
	s.sparkHashes()
	s.sparkTimes()
	s.sparkJSON()
	s.sparkCSV()
	s.volatile()
	return expr.Functions(s)
}()

// maxParts is the most arguments of a function that makes an array, a map or a struct of them.
const maxParts = 1 << 16

// declared adds functions whose kernels depend on the types of the arguments or on the declared type of the result.
func (s set) declared(names string, least, most int, choose func(args []*column.Type, returns *column.Type) *expr.Kernel) {
	for _, name := range strings.Fields(names) {
		row := func([]column.Scalar, expr.Mode) (column.Scalar, error) {
			return column.Scalar{}, fmt.Errorf("%s does not take a variant: cast it", name)
		}
		s[name] = expr.Function{Least: least, Most: most, Nested: true, Row: row}.WithKernels(choose)
	}
}

// always is the choice of one kernel for all types.
func always(k *expr.Kernel) func([]*column.Type, *column.Type) *expr.Kernel {
	return func([]*column.Type, *column.Type) *expr.Kernel { return k }
}

func (s set) volatile() {
	now := func() int64 { return clock.Wall().Now().UnixMilli() * 1000 }
	s.kernel("current_timestamp proctime", "", moment, func(c *expr.Call) error { return c.SetInt(now()) })
	s.kernel("current_date", "", date, func(c *expr.Call) error { return c.SetInt(column.FloorDiv(now(), day)) })
	s.kernel("rand", "", double, func(c *expr.Call) error { return c.SetFloat(float64(randomBits()>>11) / (1 << 53)) })
	s.kernel("uuid", "", text, func(c *expr.Call) error {
		a, b := randomBits(), randomBits()
		c.Out = fmt.Appendf(c.Out, "%08x-%04x-4%03x-%04x-%012x", a>>32, uint16(a>>16), a&0xfff, 0x8000|b>>50, b&(1<<48-1))
		return c.SetText(nil)
	})
	for _, name := range strings.Fields("current_timestamp proctime current_date rand uuid") {
		s[name].Volatile = true
	}
}

func randomBits() (x uint64) {
	var b [8]byte
	rand.Read(b[:]) //nolint:errcheck // it never fails
	for _, part := range b {
		x = x<<8 | uint64(part)
	}
	return x
}
