package nexmark

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"reflect"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// A table is a Parquet file being written. Its rows are structs whose fields have parquet tags.
type table struct {
	file   *os.File
	fields [][]int       // the index of each column's field
	batch  *column.Batch // the rows that are not written yet
	n      int64         // the rows that were added

	// WriteParquet pulls its batches, so it runs as a coroutine. resume hands it the batch, and finish ends its input.
	resume func() (struct{}, bool)
	finish func()
	err    error // what it has returned
}

// create creates a table for rows of type elem.
func create(path string, elem reflect.Type) (_ *table, err error) {
	t, schema := new(table), new(column.Schema)
	for _, f := range reflect.VisibleFields(elem) {
		if !f.Anonymous {
			t.fields, schema.Fields = append(t.fields, f.Index), append(schema.Fields, parquetColumn(f))
		}
	}
	t.file, err = os.Create(path)
	if err != nil {
		return nil, err
	}
	t.batch = column.NewBatch(schema)
	t.resume, t.finish = iter.Pull(func(pause func(struct{}) bool) {
		_, t.err = deltalake.WriteParquet(t.file, schema, func(write func(*column.Batch, error) bool) {
			for write(t.batch, nil) {
				t.batch = column.NewBatch(schema)
				if !pause(struct{}{}) {
					return
				}
			}
		})
	})
	return t, nil
}

func parquetColumn(f reflect.StructField) column.Field {
	name, logical, _ := strings.Cut(f.Tag.Get("parquet"), ",")
	switch f.Type.Kind().String() + " " + logical {
	case "string ":
		return column.Field{Name: name, Type: column.Of(column.KindString)}
	case "int64 ":
		return column.Field{Name: name, Type: column.Of(column.KindLong)}
	case "int64 timestamp(microsecond:local)":
		return column.Field{Name: name, Type: column.Of(column.KindTimestampNTZ)}
	case "int64 decimal(3:18)":
		return column.Field{Name: name, Type: column.DecimalOf(18, 3)}
	}
	panic(fmt.Sprintf("nexmark: field %s has no Parquet type", f.Name))
}

func (t *table) add(row any) error {
	for i, to := range t.batch.Columns {
		value := reflect.ValueOf(row).FieldByIndex(t.fields[i])
		switch to.Type.Kind {
		case column.KindString:
			to.AppendString(value.String())
		case column.KindDecimal:
			to.AppendDecimal(column.DecimalFromInt64(value.Int()))
		default:
			to.AppendLong(value.Int())
		}
	}
	t.n++
	t.batch.Len++
	if t.batch.Len == 1024 {
		t.resume()
	}
	return t.err
}

func (t *table) close() error {
	t.resume()
	t.finish()
	return errors.Join(t.err, t.file.Close())
}
