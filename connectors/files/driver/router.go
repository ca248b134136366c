package driver

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

const (
	runRows      = 4096    // routed between two checks for backpressure
	cachedRoutes = 1 << 15 // at most, between runs
	pieceBytes   = 128     // the memory of a piece without its rows
)

// lineSchema is the schema of encoded lines, each with its line break. After the router, all formats are batches.
var lineSchema = column.NewSchema(column.Col("line", column.Of(column.KindBinary)))

// A piece is the rows of a batch that go to one partition.
type piece struct {
	partition
	batch *column.Batch
	rows  []int32
}

// A block is what the subtask hands to the writer's goroutine at once.
type block struct {
	pieces []piece
	lines  *column.Batch // nil for Parquet and Avro, whose pieces point into the immutable input
	bytes  int64
}

// A route caches the partition for some column values and a time.
type route struct {
	partition
	batch int // the router's count of batches when piece was set
	piece int // in the block

	headed *route // see withHeader
}

// A router encodes rows, rejects those that cannot be written, and groups the others by partition. It belongs to the
// subtask's turn.
type router struct {
	env      *spi.Env
	cfg      *sinkConfig
	structs  *structColumns     // nil unless rows are Go structs whose columns are needed
	spare    chan *column.Batch // for lines
	inferred *inferredCSV       // nil without infer_columns

	input, output *column.Schema
	inPath, kept  []int // indexes in input
	timeColumn    int
	keyColumn     int // of a SequenceFile

	block   block
	batches int // that pieces have pointed to
	routes  map[string]*route
	last    *route
	key     []byte
	lastKey []byte
	row     record.Row // for the codec, which takes a pointer
	whole   record.Row // row with all its columns
}

// bind finds the columns that the options name.
func (r *router) bind(input *column.Schema) error {
	if r.input == input || r.input != nil && sameColumns(r.input, input) {
		return nil
	}
	l := r.cfg.layout
	for _, name := range append([]string{l.timeColumn, r.cfg.textColumn, r.cfg.sequenceKey}, l.columns...) {
		if name != "" && input.Index(name) < 0 {
			return fmt.Errorf("the rows have no column %q", name)
		}
	}
	r.inPath, r.kept, r.output, r.timeColumn = nil, nil, new(column.Schema), input.Index(l.timeColumn)
	r.keyColumn = input.Index(r.cfg.sequenceKey)
	for _, name := range l.columns {
		i := input.Index(name)
		if t := input.Fields[i].Type; !t.Primitive() && !t.IsVariant() {
			return fmt.Errorf("column %s is a %s, which cannot be part of a path", name, t)
		}
		r.inPath = append(r.inPath, i)
	}
	for i, f := range input.Fields {
		keep := !slices.ContainsFunc(r.cfg.omitted, func(name string) bool { return input.Index(name) == i })
		if r.cfg.Format == "raw" {
			keep = i == max(input.Index(r.cfg.textColumn), 0)
		}
		if keep && columnar(r.cfg.Format) && f.Type.IsVoid() {
			return fmt.Errorf("column %s has no type: cast it", f.Name)
		}
		if keep {
			r.kept, r.output.Fields = append(r.kept, i), append(r.output.Fields, column.Col(f.Name, f.Type))
		}
	}
	if r.cfg.Format == avroFormat {
		if _, err := avro.SchemaOf("Row", r.output.Fields); err != nil {
			return err
		}
	}
	if r.kept == nil && r.cfg.Format != wholeFormat {
		return errors.New("every column is in partition_by: at least one must remain for the files")
	}
	r.input, r.routes, r.last = input, map[string]*route{}, nil
	return nil
}

func sameColumns(a, b *column.Schema) bool {
	return slices.EqualFunc(a.Fields, b.Fields, func(f, g column.Field) bool { return f.Name == g.Name && f.Type.Equal(g.Type) })
}

func rowAt(b spi.Batch, i int) unsafe.Pointer {
	return unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())
}

// add adds some rows from an index on to the block, and returns how many it has dealt with.
func (r *router) add(b spi.Batch, from int) (n int, err error) {
	n = min(b.Len()-from, runRows)
	var rows []record.Row
	switch {
	case r.structs != nil:
		rows, err = r.structs.convert(b, from, n)
		if err != nil {
			return 1, r.refuse(b, from, err)
		}
		n = len(rows)
	case r.cfg.needsColumns():
		rows = unsafe.Slice((*record.Row)(rowAt(b, from)), n)
	}
	var data *column.Batch
	if rows != nil {
		data, err = r.project(rows[0].Batch)
		if err != nil {
			return 0, fmt.Errorf("%s: folder %q: %w", sinkWho, r.cfg.folder, err)
		}
		if end := slices.IndexFunc(rows, func(row record.Row) bool { return row.Batch != rows[0].Batch }); end > 0 {
			n = end
		}
	}
	if r.routes == nil || len(r.routes) > cachedRoutes {
		r.routes, r.last = map[string]*route{}, nil
	}
	if columnar(r.cfg.Format) {
		return r.addColumns(b, from, rows[:n], data)
	}
	return r.addLines(b, from, n, rows, data)
}

// project returns the columns that are written.
func (r *router) project(in *column.Batch) (*column.Batch, error) {
	if err := r.bind(in.Schema); err != nil {
		return nil, err
	}
	out := &column.Batch{Schema: r.output, Len: in.Len, Columns: make([]*column.Vector, len(r.kept))}
	for i, k := range r.kept {
		out.Columns[i] = in.Columns[k]
	}
	return out, nil
}

func (r *router) addColumns(b spi.Batch, from int, rows []record.Row, data *column.Batch) (int, error) {
	copied := len(rows) < data.Len/2 // so that a few rows neither hold nor check a large batch
	if copied {
		at := make([]int32, len(rows))
		for i, row := range rows {
			at[i] = row.At
		}
		few := column.NewBatch(data.Schema)
		few.Gather(data, at)
		data = few
	}
	r.batches++
	r.block.bytes += data.Bytes()
	valid := data.CheckText() == nil
	for i, row := range rows {
		to, err := r.find(row, b, from+i)
		if copied {
			row.At = int32(i)
		}
		if err == nil && row.Change == dataflow.Delete {
			err = errors.New("it is a delete, which only the format json or a Delta table can represent")
		}
		if err == nil && !valid {
			err = data.Slice(int(row.At), int(row.At)+1).CheckText()
		}
		if err == nil {
			r.assign(to, data, row.At)
		} else if err := r.refuse(b, from+i, err); err != nil {
			return i, err
		}
	}
	return len(rows), nil
}

func (r *router) addLines(b spi.Batch, from, n int, rows []record.Row, data *column.Batch) (i int, _ error) {
	if r.block.lines == nil {
		r.batches++
		select {
		case r.block.lines = <-r.spare:
			r.block.lines.Reset()
		default:
			r.block.lines = column.NewBatch(lineSchema)
		}
	}
	base, size, projects := rowAt(b, from), b.Elem().Size(), r.cfg.projects()
	for ; i < n && r.block.bytes < blockBytes; i++ {
		value := unsafe.Add(base, uintptr(i)*size)
		if rows != nil {
			r.row, r.whole = rows[i], rows[i]
		}
		to, err := r.find(r.row, b, from+i)
		if projects {
			r.row.Batch, value = data, unsafe.Pointer(&r.row)
		}
		if err == nil {
			err = r.appendLine(value)
		}
		if err == nil && r.inferred != nil {
			to = to.withHeader(r.inferred.header)
		}
		if err == nil {
			r.assign(to, r.block.lines, int32(r.block.lines.Len-1))
		} else if err := r.refuse(b, from+i, err); err != nil {
			return i, err
		}
	}
	return i, nil
}

func (r *router) appendLine(value unsafe.Pointer) error {
	v := r.block.lines.Columns[0]
	before := len(v.Data)
	data, err := r.env.Value.Append(v.Data, value)
	if err != nil {
		return err
	}
	switch n := len(data); {
	case r.cfg.Sequence != "":
		data, err = r.frameSequence(data, before)
		if err != nil {
			return err
		}
	case r.cfg.Format == "raw" && !r.cfg.breaks && bytes.IndexByte(data[before:], '\n') >= 0:
		return errors.New("it holds a line break")
	case r.cfg.Format != "csv" || n == before || data[n-1] != '\n':
		data = append(data, '\n')
	}
	v.Data, v.Offsets = data, append(v.Offsets, int32(len(data)))
	v.Len++
	r.block.lines.Len++
	r.block.bytes += int64(len(data) - before)
	return nil
}

func (r *router) refuse(b spi.Batch, i int, why error) error {
	err := r.env.Refuse(b, i, spi.Refusal{Sink: r.cfg.folder, Err: why})
	if err == nil {
		return nil
	}
	what := "a line"
	if r.cfg.needsColumns() || r.cfg.layout.unit != forever {
		what = "written"
	}
	return fmt.Errorf("%s: folder %q: a row%s cannot be %s: %w", sinkWho, r.cfg.folder, option.Of(b.Elem()), what, err)
}

func (r *router) assign(to *route, batch *column.Batch, row int32) {
	if to.batch != r.batches {
		to.batch, to.piece = r.batches, len(r.block.pieces)
		r.block.pieces = append(r.block.pieces, piece{partition: to.partition, batch: batch})
		r.block.bytes += pieceBytes + int64(len(to.Header))
	}
	p := &r.block.pieces[to.piece]
	p.rows = append(p.rows, row)
}

// find returns the route of row i of b, whose columns are in row if any are needed.
func (r *router) find(row record.Row, b spi.Batch, i int) (_ *route, err error) {
	key := r.key[:0]
	var at localTime
	if r.cfg.layout.unit != forever {
		at, err = r.timeOf(row, b, i)
		if err != nil {
			return nil, err
		}
		key = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(key, uint64(at.wall)), uint32(at.offset))
	}
	for _, c := range r.inPath {
		start := len(key)
		switch v := row.Batch.Columns[c]; {
		case v.Null(int(row.At)):
		case v.Type.Kind == column.KindString:
			key = append(key, v.Bytes(int(row.At))...)
		case len(v.Ints) > 0:
			key = binary.LittleEndian.AppendUint32(key, uint32(v.Ints[row.At]))
		case len(v.Longs) > 0:
			key = binary.LittleEndian.AppendUint64(key, uint64(v.Longs[row.At]))
		default:
			text, err := pathValue(row, c)
			if err != nil {
				return nil, err
			}
			key = append(key, text...)
		}
		key = binary.LittleEndian.AppendUint32(key, uint32(len(key)-start))
	}
	r.key = key
	if r.last != nil && bytes.Equal(key, r.lastKey) {
		return r.last, nil
	}
	to := r.routes[string(key)]
	if to == nil {
		p, err := r.cfg.layout.partitionOf(row, at)
		if err != nil {
			return nil, err
		}
		to = &route{partition: p}
		r.routes[string(key)] = to
	}
	r.last, r.key, r.lastKey = to, r.lastKey, key
	return to, nil
}

func (r *router) timeOf(row record.Row, b spi.Batch, i int) (localTime, error) {
	l := r.cfg.layout
	switch {
	case l.clock:
		return l.localize(r.env.Now()), nil
	case l.timeColumn != "":
		micros, zoneless, err := timeIn(row, r.timeColumn)
		t := l.localize(micros)
		if zoneless {
			t.wall = floorTo(l.rounded(micros), min(l.unit, day))
		}
		return t, err
	}
	micros := b.Head().Times[i]
	if micros == 0 || micros == dataflow.MinTime {
		return localTime{}, errors.New("it has no event time for its path: give the source a time, or set time_column or time: clock")
	}
	return l.localize(micros), nil
}
