package exec

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A textKey is the key of a flow's rows: the values of some columns as one text. See record.AppendKeyPart.
type textKey string

// String returns the values as people read them.
func (k textKey) String() string {
	var values []string
	for _, text, rest, ok := record.CutKeyPart(string(k)); ok; _, text, rest, ok = record.CutKeyPart(rest) {
		values = append(values, text)
	}
	return strings.Join(values, ", ")
}

// NormalizedKey gives equal numbers one key; see stream.KeyBy.
func (k textKey) NormalizedKey() textKey { return textKey(record.NormalizeKey(string(k))) }

func textKeyOf(columns []int) func(Row) textKey {
	return func(r Row) textKey {
		key := make([]byte, 0, 128)
		for _, i := range columns {
			key = r.AppendKeyPart(key, i)
		}
		return textKey(key)
	}
}

// textKeyColumns describes the columns of a text key, for those who read the operator's state.
func textKeyColumns(in *column.Schema, columns []int) (described []dataflow.KeyType) {
	for _, i := range columns {
		f := in.Fields[i]
		c := dataflow.KeyType{Name: f.Name, Kind: dataflow.KeyAny}
		if f.Type.Primitive() {
			c.Kind = f.Type.String()
		}
		described = append(described, c)
	}
	return described
}

// appendKey appends the binary key of row i of some columns.
func appendKey(key []byte, all []*column.Vector, columns []int, i int) []byte {
	for _, c := range columns {
		key = all[c].AppendSortKey(key, i, column.Order{})
	}
	return key
}

// sortPrefix returns the first 8 bytes of the key of a value that is not null. A greater value has no smaller prefix.
func sortPrefix(v *column.Vector, i int) uint64 {
	if len(v.Longs) > 0 {
		return uint64(v.Longs[i]) ^ 1<<63
	}
	var key [64]byte
	return binary.BigEndian.Uint64(v.AppendSortKey(key[:0], i, column.Order{})[1:9]) // a short key is padded with zeros
}

func binaryKeyOf(columns []int) func(Row) string {
	return func(r Row) string {
		return string(appendKey(make([]byte, 0, 128), r.Batch.Columns, columns, int(r.At)))
	}
}

// unpackKey adds the values of a binary key to its columns.
func unpackKey(columns []*column.Vector, key string) (err error) {
	for _, v := range columns {
		if key, err = v.AppendFromKey(key); err != nil {
			return err
		}
	}
	return nil
}

// A longKey is the key of one long column, which is the most common. It costs no allocation.
type longKey struct {
	Value int64
	Null  bool
}

// isLongKey reports whether some columns are a single long one.
func isLongKey(s *column.Schema, columns []int) bool {
	return len(columns) == 1 && s.Fields[columns[0]].Type.Kind == column.KindLong
}

func longKeyOf(c int) func(Row) longKey {
	return func(r Row) longKey {
		v := r.Batch.Columns[c]
		if v.Null(int(r.At)) {
			return longKey{Null: true}
		}
		return longKey{Value: v.Longs[r.At]}
	}
}

func unpackLongKey(columns []*column.Vector, key longKey) error {
	if key.Null {
		columns[0].AppendNull()
	} else {
		columns[0].AppendLong(key.Value)
	}
	return nil
}

// typesOf names the types of some columns, on which binary keys and packed rows in state depend.
func typesOf(s *column.Schema, columns []int) string {
	var types []string
	for _, i := range columns {
		types = append(types, s.Fields[i].Type.String())
	}
	return "(" + strings.Join(types, ", ") + ")"
}

// layoutOf names the types of all columns.
func layoutOf(s *column.Schema) string { return typesOf(s, firstColumns(len(s.Fields))) }

// firstColumns returns the positions 0 to n-1.
func firstColumns(n int) []int {
	columns := make([]int, n)
	for i := range columns {
		columns[i] = i
	}
	return columns
}

func addDeduplicate(b *opBuilder, n *plan.Node, op plan.Deduplicate, rows Rows, changeLog bool) (Rows, error) {
	keys, err := n.Indexes(op.Keys)
	if err != nil {
		return rows, err
	}
	rows, keeps := b.excludeRejected(rows, false), fmt.Sprint(op.Within, " by ", op.Keys)
	if op.TextKeys {
		return firstOfKey(b, n, op, stream.KeyBy(rows, textKeyOf(keys)), changeLog).Keeps(keeps).KeyColumns(textKeyColumns(n.Schema, keys)...), nil
	}
	return firstOfKey(b, n, op, stream.KeyBy(rows, binaryKeyOf(keys)), changeLog).Keeps(keeps + " " + typesOf(n.Schema, keys)), nil
}
