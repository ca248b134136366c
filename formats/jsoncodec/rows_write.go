package jsoncodec

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jsonscan"
	"github.com/weirstream/weir/stream/spi"
)

// rowJSON writes rows as JSON objects. It refuses what JSON cannot hold, such as NaN or a string that is not UTF-8.
type rowJSON struct {
	keys atomic.Pointer[rowKeys] // of the columns seen last
}

// ForRows returns the codec that writes a record.Row. A RowReader reads such rows.
func ForRows() spi.Codec { return new(rowJSON) }

type rowKeys struct {
	of   *column.Schema
	text []string // "name": with its quotes and colon
}

func (*rowJSON) Schema() string { return "" }

func (c *rowJSON) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	row := *(*record.Row)(p)
	k := c.keys.Load()
	if k == nil || k.of != row.Batch.Schema {
		k = &rowKeys{of: row.Batch.Schema}
		for _, f := range k.of.Fields {
			k.text = append(k.text, string(AppendString(nil, f.Name))+":")
		}
		c.keys.Store(k)
	}
	w := jsonWriter{b: append(dst, '{')}
	first, at := true, int(row.At)
	for i, v := range row.Batch.Columns {
		if k.of.Fields[i].Name == record.Rest {
			if v.Type.IsVariant() && len(k.text) == 1 { // the record as it is
				x, _, err := v.VariantAt(at)
				text, jerr := x.MarshalJSON()
				return append(dst, text...), errors.Join(err, jerr)
			}
			rest, err := Members(v, at)
			if err != nil {
				return nil, err
			}
			if len(rest) > 0 {
				if !first {
					w.b = append(w.b, ',')
				}
				first = false
				w.b = append(w.b, rest...)
			}
			continue
		}
		if !first {
			w.b = append(w.b, ',')
		}
		first = false
		w.b = append(w.b, k.text[i]...)
		if err := w.cell(v, at); err != nil {
			return nil, fmt.Errorf("field %s: %w", k.of.Fields[i].Name, err)
		}
	}
	w.b = append(w.b, '}')
	if row.Change == dataflow.Delete {
		return append(w.b[:len(dst)], MarkDelete(w.b[len(dst):])...), nil
	}
	return w.b, nil
}

// MarkDelete returns a copy of a JSON object whose record.KindField says that it is a delete. Other text is returned as
// it is.
func MarkDelete(object []byte) []byte {
	object = bytes.TrimSpace(object)
	if !bytes.HasPrefix(object, []byte("{")) || !bytes.HasSuffix(object, []byte("}")) {
		return object
	}
	marked, err := KeepMembers([]byte("{"), object[1:len(object)-1], func(name string) bool { return name != record.KindField })
	if err != nil {
		return object
	}
	if len(marked) > 1 {
		marked = append(marked, ',')
	}
	return append(marked, `"`+record.KindField+`":"delete"}`...)
}

func (*rowJSON) Decode([]byte, unsafe.Pointer, *spi.Arena) error {
	return errors.New("codec: rows with columns are read by a RowReader")
}

// cell appends row i of a column.
func (w *jsonWriter) cell(v *column.Vector, i int) error {
	if v.Null(i) {
		w.b = append(w.b, "null"...)
		return nil
	}
	if w.sqlTimes && isTimestamp(v.Type) {
		w.b = append(AppendSQLTime(append(w.b, '"'), v, i), '"')
		return nil
	}
	switch t := v.Type; t.Kind {
	case column.KindBoolean:
		w.b = strconv.AppendBool(w.b, v.Bools[i])
	case column.KindByte, column.KindShort, column.KindInteger:
		w.b = strconv.AppendInt(w.b, int64(v.Ints[i]), 10)
	case column.KindLong:
		w.b = strconv.AppendInt(w.b, v.Longs[i], 10)
	case column.KindFloat:
		return w.float(float64(v.Floats[i]), 32)
	case column.KindDouble:
		return w.float(v.Doubles[i], 64)
	case column.KindDecimal:
		w.b = append(w.b, v.Decimals[i].Text(t.Scale)...)
	case column.KindString:
		if !utf8.Valid(v.Bytes(i)) {
			return errors.New(jsonscan.NotUTF8(v.Bytes(i)))
		}
		w.b = AppendString(w.b, view(v.Bytes(i)))
	case column.KindBinary:
		w.b = append(base64.StdEncoding.AppendEncode(append(w.b, '"'), v.Bytes(i)), '"')
	case column.KindDate:
		w.b = append(append(append(w.b, '"'), column.FormatDate(int64(v.Ints[i]))...), '"')
	case column.KindTimestamp:
		return w.time(&jsonNode{}, time.UnixMicro(v.Longs[i]))
	case column.KindTimestampNTZ:
		w.b = time.UnixMicro(v.Longs[i]).UTC().AppendFormat(append(w.b, '"'), "2006-01-02T15:04:05.999999")
		w.b = append(w.b, '"')
	case column.KindStruct:
		if !t.IsVariant() {
			return w.members(v, i)
		}
		x, _, err := v.VariantAt(i)
		if err != nil {
			return err
		}
		text, err := x.MarshalJSON()
		w.b = append(w.b, text...)
		return err
	case column.KindList:
		w.b = append(w.b, '[')
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			if k > v.Offsets[i] {
				w.b = append(w.b, ',')
			}
			if err := w.cell(v.Children[0], int(k)); err != nil {
				return err
			}
		}
		w.b = append(w.b, ']')
	case column.KindMap:
		return w.entries(v, i)
	default:
		return fmt.Errorf("JSON has no %s", t)
	}
	return nil
}

func (w *jsonWriter) members(v *column.Vector, i int) error {
	w.b = append(w.b, '{')
	for k, c := range v.Children {
		if k > 0 {
			w.b = append(w.b, ',')
		}
		w.b = append(AppendString(w.b, v.Type.Fields[k].Name), ':')
		if err := w.cell(c, i); err != nil {
			return err
		}
	}
	w.b = append(w.b, '}')
	return nil
}
