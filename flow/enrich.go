package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
)

var enrichSettings = []Setting{
	{Name: "by", Type: Text, Required: true, Doc: "the column whose value is looked up"},
	{Name: "add", Type: Fields, Required: true, Doc: "the columns that are added, with their types: {name: string, group: \"string?\"}. Where one does not end in ?, a row that finds none is refused"},
	{Name: "table", Type: Text, Doc: "a Delta table to look it up in"},
	{Name: "file", Type: Text, Doc: "a CSV, JSON Lines, Excel or Parquet file to look it up in"},
	{Name: "url", Type: Text, Doc: "an address that answers with a JSON object; the value is sent as a parameter"},
	{Name: "key", Type: Text, Doc: "the column of the table or file, or the parameter of the address, that has the value; as by by default"},
	{Name: "keep", Type: Span, Doc: "how long an answer, or what was read, counts; 10m by default"},
	{Name: "bearer", Type: Text, Secret: true, Doc: "a token for the address, \"${secret:NAME}\""},
}

// enrich adds columns that it finds by the value of another.
func (x *step) enrich() (*shape, stage) {
	s := x.c.settings(x.at, "enrich", enrichSettings)
	s.in = x.in
	faults := len(x.c.All)
	ways := 0
	for _, way := range []string{"table", "file", "url"} {
		if s.Has(way) {
			ways++
		}
	}
	if ways != 1 {
		s.Fault("", "enrich looks values up in one thing: give it table, file or url")
	}
	if err := dataflow.CheckLocalPath(s.Text("file")); err != nil {
		s.Fault("file", "%v: for data in an object store, load it into a Delta table and use table", err)
	}
	if s.Has("bearer") && !s.Has("url") {
		s.Fault("bearer", "bearer is a token for url")
	}
	add, _ := x.c.fields(s.nodes["add"])
	by := s.columns("by")
	if by == nil || len(x.c.All) > faults || x.c.again {
		return nil, nil
	}
	out := &shape{schema: &column.Schema{Fields: slices.Clone(x.in.schema.Fields)}, loose: x.in.loose, origin: x.in.origin}
	for _, f := range add {
		if out.schema.Index(f.Name) >= 0 {
			s.Fault("add", "the rows have a column %s already: select the others first, or give it another name", f.Name)
			return nil, nil
		}
		out.schema.Fields = append(out.schema.Fields, f)
	}
	if s.Has("table") {
		x.c.tables = append(x.c.tables, s.Text("table"))
	}
	name, key := x.name, s.Text("key")
	if key == "" {
		key = s.Text("by")
	}
	return out, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		look := b.lookup(s, name, key, &column.Schema{Fields: add})
		tries := []stream.CallOption{stream.Tries(5)}
		if b.retry.times > 0 {
			find := look
			look = func(ctx context.Context, value string) (found *Row, err error) {
				var no refusedError
				err = b.retry.call(ctx, func(ctx context.Context) error {
					if found, err = find(ctx, value); errors.As(err, &no) {
						return nil
					}
					return err
				})
				if err != nil && ctx.Err() == nil && b.policy != "fail" {
					no.error = err
				}
				if no.error != nil {
					return nil, no
				}
				return found, err
			}
			tries = []stream.CallOption{stream.Tries(1), stream.Timeout(b.retry.within + time.Duration(b.retry.times+2)*askTimeout)}
		}
		return b.answered(b.call(rows, name, func(ctx context.Context, r Row) (Row, error) {
			found, err := look(ctx, r.Value(by[0]).Text())
			var no refusedError
			if errors.As(err, &no) {
				return b.answer(r, nil, err), nil
			}
			if err != nil {
				return Row{}, err
			}
			return b.answer(r, func() (*column.Batch, error) { return joined(out.schema, r, found) }, nil), nil
		}, tries...), name)
	}
}

// packed is a row as it travels between processes.
type packed []byte

// String returns the row as people read it.
func (p packed) String() string {
	rows, err := record.ReadRows(p, 1)
	if err != nil {
		return err.Error()
	}
	return rows[0].String()
}

// call is stream.Call for rows. Those under way are in checkpoints as they travel between processes.
func (b *builder) call(rows stream.Stream[Row], name string, f func(ctx context.Context, r Row) (Row, error), options ...stream.CallOption) stream.Stream[Row] {
	waiting := stream.ProcessMany(rows, name+" rows", func(out stream.Emitter[packed], rows []Row) error {
		for i := range rows {
			p, err := record.AppendRows(nil, rows[i:i+1])
			if err != nil {
				return err
			}
			out.For(i)
			out.Emit(p)
		}
		return nil
	})
	return stream.Call(waiting, name, func(ctx context.Context, p packed) (Row, error) {
		rows, err := record.ReadRows(p, 1)
		if err != nil {
			return Row{}, err
		}
		return f(ctx, rows[0])
	}, append(options, stream.InOrder())...)
}

// joined puts the columns that were found, or nulls, behind those of a row.
func joined(to *column.Schema, r Row, found *Row) (*column.Batch, error) {
	made := &column.Batch{Schema: to, Len: 1}
	for _, c := range r.Batch.Columns {
		v := column.NewVector(c.Type)
		v.Gather(c, []int32{r.At})
		made.Columns = append(made.Columns, v)
	}
	for i, f := range to.Fields[len(made.Columns):] {
		v := column.NewVector(f.Type)
		if found != nil {
			v.Gather(found.Batch.Columns[i], []int32{found.At})
		} else {
			v.AppendNull()
		}
		if v.Null(0) && !f.Nullable {
			return nil, fmt.Errorf("nothing is found for %s, which the type \"%s?\" would allow", f.Name, f.Type)
		}
		made.Columns = append(made.Columns, v)
	}
	return made, nil
}

// A refusedError is about one record; to ask again would not help.
type refusedError struct{ error }

// answerSchema is that of a row that stands for a refused one: the reason, and the record as text.
var answerSchema = &column.Schema{Fields: []column.Field{column.Col("*reason", column.Of(column.KindString)), column.Col("*record", column.Of(column.KindString))}}

// answer is what a call says of a row: the one that was made of it, or why it is refused.
func (b *builder) answer(r Row, made func() (*column.Batch, error), err error) Row {
	var batch *column.Batch
	if err == nil {
		batch, err = made()
	}
	if err == nil {
		return Row{Batch: batch, From: r.From}
	}
	batch = column.NewBatch(answerSchema)
	batch.Columns[0].AppendString(err.Error())
	batch.Columns[1].AppendString(b.text(r))
	batch.Len = 1
	return Row{Batch: batch, From: r.From}
}

// answered takes the refused rows out of answers.
func (b *builder) answered(answers stream.Stream[Row], step string) stream.Stream[Row] {
	return b.added(stream.ProcessMany(answers, step+" found", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if len(r.Batch.Schema.Fields) != 2 || r.Batch.Schema.Fields[0].Name != answerSchema.Fields[0].Name {
				out.Emit(r)
			} else if err := b.refuse(out, step, r.Value(1).Text(), r.From, errors.New(r.Value(0).Text())); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}

var limitSettings = []Setting{
	{Name: "rows", Type: Whole, Required: true, Doc: "how many rows go on"},
	{Name: "per", Type: Span, Doc: "in which time; 1s by default"},
}

// limit lets rows go on at a rate, for whatever is behind it.
func (x *step) limit() (*shape, stage) {
	s := x.c.settings(x.at, "limit", limitSettings)
	rows, per := s.Whole("rows", 1), s.Span("per", time.Second)
	if rows < 1 {
		s.Fault("rows", "limit lets at least 1 row go on")
		return nil, nil
	}
	name := x.name
	return x.in, func(b *builder, in stream.Stream[Row]) stream.Stream[Row] {
		if b.test {
			return in
		}
		turn, ahead := turns(rows, per)
		wait := paced(turn)
		return b.call(in, name, func(ctx context.Context, r Row) (Row, error) { return r, wait(ctx) }, stream.Capacity(ahead), stream.Timeout(max(time.Minute, 2*per))).Parallelism(1)
	}
}

// turns returns how long each row has at a rate, and how many wait for their turns at once: a turn may be shorter
// than a timer or a call takes.
func turns(rows int, per time.Duration) (turn time.Duration, ahead int) {
	turn = per / time.Duration(rows)
	return turn, 1 + int(min(99, 10*time.Millisecond/max(turn, 1)))
}

// sample keeps a share of the rows, the same ones in each run.
func (x *step) sample() (*shape, stage) {
	share, ok := shareOf(x.c.text(x.at))
	if !ok {
		x.c.At(x.at, "sample is %q: want a share of the rows, such as 10%%", x.at.Value)
		return nil, nil
	}
	return x.in, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		return b.filter(rows, x.name, func(run record.Run) (kept []int32, err error) {
			for i, at := range run.At {
				if chosen(b.text(Row{Batch: run.Batch, At: at}), share) {
					kept = append(kept, int32(i))
				}
			}
			return kept, nil
		})
	}
}
