package driver

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Datagen is the spi.SourceDriver of kind "datagen": a Source whose rows follow from its options, and not from a
// function of the job. The zero value is ready to use.
type Datagen struct{ Source }

// A dataset is the rows of one declaration.
type dataset struct {
	spi.SourceRunner // of the subtask, whose Generate this type replaces

	schema  *column.Schema
	columns []generator
	options map[string]string // of the Source
}

// readDataset reads stored options. Errors about one field are of the type spec.Faults.
func readDataset(stored map[string]string) (*dataset, error) {
	o, err := option.Read("datagen source", datagenOptions, stored, func(name, _ string) (bool, error) {
		return strings.HasPrefix(name, fieldsPrefix), nil
	})
	if err != nil {
		return nil, err
	}
	d := &dataset{schema: new(column.Schema)}
	if err := d.schema.UnmarshalJSON([]byte(o.Text("columns"))); err != nil {
		return nil, err
	}
	r := &fieldReader{unread: maps.Clone(stored), start: o.Moment("start_time").UnixMicro(), rate: o.Fraction("rows_per_second"), rows: forever}
	if o.Has("number_of_rows") {
		r.rows = o.Whole("number_of_rows")
	}
	for _, f := range d.schema.Fields {
		d.columns = append(d.columns, r.field(f.Name, f.Type, f.Nullable))
	}
	d.options = map[string]string{"splits": o.Text("splits"), "rate": o.Text("rows_per_second")}
	if o.Switch("unpaced") {
		delete(d.options, "rate")
	}
	if r.rows != forever {
		d.options["count"] = strconv.FormatInt(r.rows, 10)
	}
	return d, r.finish()
}

// Ends reports whether a source is a generator of a fixed number of rows.
func Ends(c *dataflow.Connector) bool {
	if c.Kind == "datagen" {
		d, err := readDataset(c.Options)
		return err == nil && d.options["count"] != ""
	}
	return c.Kind == gen.Kind && c.Options["count"] != ""
}

func declareDatagen(in *spec.Input) {
	in.Encoding, in.Format = spec.ColumnBatches, ""
	if len(in.Fields) == 0 {
		in.Fail("", "datagen makes values for the declared columns, and there are none")
		return
	}
	text, err := (&column.Schema{Fields: in.Fields}).MarshalJSON()
	in.Options["columns"] = string(text)
	if err == nil {
		_, err = readDataset(in.Options)
	}
	faults, located := errors.AsType[spec.Faults](err)
	if !located {
		in.Check("", err)
	}
	for _, f := range faults {
		in.Fail(generateOption+"."+strings.TrimPrefix(f.Option, fieldsPrefix), "%s", f.Text)
	}
}

// Check implements spi.SourceDriver.
func (Datagen) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readDataset(c.Options)
	return err
}

// Bound implements spi.Bounder.
func (Datagen) Bound(c dataflow.Connector) (map[string]string, error) {
	d, err := readDataset(c.Options)
	if err == nil && d.options["count"] == "" {
		err = errors.New("datagen source: it makes rows without end, so a bounded run would never stop: give it a number of rows")
	}
	return nil, err
}

// Open implements spi.SourceDriver.
func (s Datagen) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, runner spi.SourceRunner) (spi.Reader, error) {
	d, err := readDataset(env.Connector.Options)
	if err != nil {
		return nil, err
	}
	d.SourceRunner, env.Connector.Options = runner, d.options
	return s.Source.Open(ctx, env, restored, d)
}

// Generate implements spi.SourceRunner for batches of record.Row.
func (d *dataset) Generate(b spi.Batch, k, total int, at int64, n int) error {
	batch, origins := column.NewBatch(d.schema), make([]record.Origin, n)
	batch.Len = n
	rows, split := unsafe.Slice((*record.Row)(b.Extend(n)), n), strconv.Itoa(k)
	var err error
	for i := range rows {
		number := (at+int64(i))*int64(total) + int64(k)
		for c, generate := range d.columns {
			err = cmp.Or(err, generate(batch.Columns[c], number, uint64(number)))
		}
		origins[i] = record.Origin{Split: split, Offset: number}
		rows[i] = record.Row{Batch: batch, At: int32(i), From: &origins[i]}
	}
	return err
}
