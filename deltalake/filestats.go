package deltalake

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/parquet"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// maxStatRunes is the length that string bounds are cut to.
const maxStatRunes = 32

// maxRune ends a cut upper bound, so that it stays above every string that was cut.
const maxRune = "\U0010FFFF"

// statsJSON returns the file's statistics in Delta's format. collect says for
// each leaf path (physical names joined by a dot) whether bounds are wanted.
func statsJSON(rows int64, roots []*parquet.Node, names []string, collect func(logical string) bool) string {
	var mins, maxs, nulls bytes.Buffer
	writeStats(roots, names, collect, &mins, &maxs, &nulls)
	var b bytes.Buffer
	b.WriteString(`{"numRecords":` + strconv.FormatInt(rows, 10) + `,"minValues":{`)
	b.Write(mins.Bytes())
	b.WriteString(`},"maxValues":{`)
	b.Write(maxs.Bytes())
	b.WriteString(`},"nullCount":{`)
	b.Write(nulls.Bytes())
	b.WriteString(`},"tightBounds":true}`)
	return b.String()
}

func writeStats(nodes []*parquet.Node, names []string, collect func(string) bool, mins, maxs, nulls *bytes.Buffer) {
	put := func(b *bytes.Buffer, name string, value []byte) {
		if len(value) == 0 {
			return
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		key, _ := plainjson.Marshal(name) // a string always encodes
		b.Write(key)
		b.WriteByte(':')
		b.Write(value)
	}
	for i, n := range nodes {
		switch {
		case n.Type.Kind == KindStruct && !n.Type.IsVariant():
			var cmin, cmax, cnull bytes.Buffer
			var childNames []string
			for _, c := range n.Children {
				childNames = append(childNames, c.PhysicalName)
			}
			writeStats(n.Children, childNames, collect, &cmin, &cmax, &cnull)
			for _, pair := range []struct{ to, from *bytes.Buffer }{{mins, &cmin}, {maxs, &cmax}, {nulls, &cnull}} {
				if pair.from.Len() > 0 {
					put(pair.to, names[i], []byte("{"+pair.from.String()+"}"))
				}
			}
		case n.Leaf == nil: // nulls alone
			if collect(n.Name) {
				put(nulls, names[i], strconv.AppendInt(nil, n.Nulls, 10))
			}
		default:
			if !collect(n.Name) {
				continue
			}
			s := &n.Leaf.FileStats
			put(nulls, names[i], strconv.AppendInt(nil, s.Nulls, 10))
			lo, hi := statBounds(n.Type, s)
			put(mins, names[i], lo)
			put(maxs, names[i], hi)
		}
	}
}

// statBounds returns JSON values that enclose the column; nil where Delta keeps
// no bounds or they cannot be written.
func statBounds(t *Type, s *parquet.LeafStats) (lo, hi []byte) {
	if !s.Set {
		return nil, nil
	}
	quote := func(text string) []byte {
		b, err := plainjson.Marshal(text)
		if err != nil {
			return nil
		}
		return b
	}
	switch t.Kind {
	case KindByte, KindShort, KindInteger, KindLong:
		return strconv.AppendInt(nil, s.MinInt, 10), strconv.AppendInt(nil, s.MaxInt, 10)
	case KindFloat, KindDouble:
		bits := 64
		if t.Kind == KindFloat {
			bits = 32
		}
		if !math.IsInf(s.MinFloat, 0) {
			lo = column.AppendFloat(nil, s.MinFloat, bits)
		}
		if !s.NaN && !math.IsInf(s.MaxFloat, 0) { // NaN is above every number
			hi = column.AppendFloat(nil, s.MaxFloat, bits)
		}
		return lo, hi
	case KindDecimal:
		return []byte(s.MinDecimal.Text(t.Scale)), []byte(s.MaxDecimal.Text(t.Scale))
	case KindDate:
		lo, hi := column.FormatDate(s.MinInt), column.FormatDate(s.MaxInt)
		if len(lo) != 10 || len(hi) != 10 {
			return nil, nil // outside years 0000 to 9999
		}
		return quote(lo), quote(hi)
	case KindTimestamp, KindTimestampNTZ:
		lo, hi := statTime(s.MinInt, t.Kind, false), statTime(s.MaxInt, t.Kind, true)
		if lo == "" || hi == "" {
			return nil, nil
		}
		return quote(lo), quote(hi)
	case KindString:
		if !utf8.Valid(s.MinBytes) || !utf8.Valid(s.MaxBytes) {
			return nil, nil
		}
		return quote(cutString(string(s.MinBytes), false)), quote(cutString(string(s.MaxBytes), true))
	}
	return nil, nil // booleans and binary have no bounds
}

// statTime writes microseconds as Delta's statistics do: in milliseconds, the
// upper bound rounded up.
func statTime(micros int64, k Kind, up bool) string {
	ms := column.FloorDiv(micros, 1000)
	if up && ms*1000 != micros {
		ms++
	}
	tm := time.UnixMilli(ms).UTC()
	if tm.Year() < 0 || tm.Year() > 9999 {
		return ""
	}
	if k == KindTimestampNTZ {
		return tm.Format("2006-01-02T15:04:05.000")
	}
	return tm.Format("2006-01-02T15:04:05.000Z")
}

// cutString shortens a bound to a prefix; an upper bound gets a last character
// that keeps it above what was cut.
func cutString(s string, up bool) string {
	runes := 0
	for i, r := range s {
		if runes >= maxStatRunes && (!up || r != utf8.MaxRune) {
			if up {
				return s[:i] + maxRune
			}
			return s[:i]
		}
		runes++
	}
	return s
}

// fileStatistics is the decoded form of AddFile.Stats; bounds stay JSON until
// their column's type is known.
type fileStatistics struct {
	NumRecords  *int64                     `json:"numRecords"`
	MinValues   map[string]json.RawMessage `json:"minValues"`
	MaxValues   map[string]json.RawMessage `json:"maxValues"`
	NullCount   map[string]json.RawMessage `json:"nullCount"`
	TightBounds *bool                      `json:"tightBounds"`

	walked bool      // the maps are not filled; parts has their texts, TightBounds is not read
	parts  [3][]byte // by statKeys
}
