package faults

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/deltalake/column"
)

// canonicalFloat formats a number of 32 or 64 bits.
func canonicalFloat(x float64, bits int) string { return strconv.FormatFloat(x, 'g', -1, bits) }

// readDelta returns the newest version of a table in canonical form, or nil if there is no table.
func readDelta(ctx context.Context, path string) (*contents, error) {
	store, err := cloud.Open(ctx, path)
	if err != nil {
		return nil, err
	}
	table, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	out := new(contents)
	for _, f := range table.Latest().Schema().Fields {
		out.columns = append(out.columns, f.Name)
	}
	for b, err := range table.Latest().Scan(ctx, deltalake.ScanOptions{}) {
		if err != nil {
			return nil, err
		}
		for i := range b.Len {
			row := make([]string, len(b.Columns))
			for k, v := range b.Columns {
				row[k] = canonicalCell(v, i)
			}
			out.rows = append(out.rows, row)
		}
	}
	return out, nil
}

func canonicalCell(v *column.Vector, i int) string {
	if v.Null(i) {
		return null
	}
	switch v.Type.Kind {
	case column.KindFloat:
		return canonicalFloat(float64(v.Floats[i]), 32)
	case column.KindDouble:
		return canonicalFloat(v.Doubles[i], 64)
	case column.KindTimestamp, column.KindTimestampNTZ:
		return time.UnixMicro(v.Longs[i]).UTC().Format("2006-01-02 15:04:05.000000")
	case column.KindBinary:
		return hex.EncodeToString(v.Bytes(i))
	default:
		return *column.FormatPartitionValue(v, i)
	}
}

// difference describes how a Delta table differs from the database's table, or returns "". The Delta table may have
// more columns, because a dropped column stays there.
func difference(want, got *contents) string {
	if got == nil {
		return "there is no Delta table"
	}
	places := make([]int, len(want.columns))
	for i, name := range want.columns {
		if places[i] = slices.Index(got.columns, name); places[i] < 0 {
			return fmt.Sprintf("the Delta table has the columns %q, without %q", got.columns, name)
		}
	}
	const separator = "\x00|"
	surplus := map[string]int{}
	for _, row := range want.rows {
		surplus[strings.Join(row, separator)]--
	}
	cells := make([]string, len(places))
	for _, row := range got.rows {
		for i, k := range places {
			cells[i] = row[k]
		}
		surplus[strings.Join(cells, separator)]++
	}
	maps.DeleteFunc(surplus, func(_ string, n int) bool { return n == 0 })
	if len(surplus) == 0 {
		return ""
	}
	text := fmt.Sprintf("%d rows differ in the columns %q", len(surplus), want.columns)
	for _, row := range slices.Sorted(maps.Keys(surplus))[:min(len(surplus), 6)] {
		text += fmt.Sprintf("\n  %+d in Delta: %.40q", surplus[row], strings.Split(row, separator))
	}
	return text
}

func TestDifference(t *testing.T) {
	columns := []string{"id", "v"}
	want := &contents{columns, [][]string{{"1", "a"}, {"2", null}}}
	if d := difference(want, &contents{[]string{"v", "dropped", "id"}, [][]string{{null, "x", "2"}, {"a", "y", "1"}}}); d != "" {
		t.Errorf("the same rows in another order: %s", d)
	}
	for name, got := range map[string]*contents{
		"no table":       nil,
		"missing column": {[]string{"id"}, [][]string{{"1"}, {"2"}}},
		"missing row":    {columns, [][]string{{"1", "a"}}},
		"duplicate row":  {columns, [][]string{{"1", "a"}, {"1", "a"}, {"2", null}}},
		"empty for null": {columns, [][]string{{"1", "a"}, {"2", ""}}},
	} {
		if difference(want, got) == "" {
			t.Errorf("%s: no difference was found", name)
		}
	}
}
