package flow

import (
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
)

// read adds a source.
func (b *builder) read(r *reading) stream.Stream[Row] {
	src := r.source.Open(r.set)
	if r.source.Asks && b.retry.times > 0 {
		src.Options["retries"], src.Options["retry_within"] = fmt.Sprint(b.retry.times), b.retry.within.String()
	}
	return b.open(r, src)
}

// open adds a source as the flow's errors and steps want it.
func (b *builder) open(r *reading, src stream.Source[[]byte]) stream.Stream[Row] {
	if b.test && b.places {
		return readAs(b, r, src, given(r))
	}
	if (b.policy == "" || b.places || r.set.whole()) && !b.test { // who keeps what is refused wants to know where it comes from
		switch r.source.Name {
		case "kafka":
			of := messages
			of.plain = r.plain
			return readAs(b, r, kafka.Messages(src), of)
		case "files", "tail", "delta", "postgres", "mysql":
			of := lines
			of.plain = r.plain
			return readAs(b, r, files.Lines(src), of)
		case "http", "webhook", "syslog", "lines", "exec", "redis", "mqtt":
			of := answers
			of.plain = r.plain
			return readAs(b, r, http.Answers(src), of)
		}
	}
	of := bare
	of.plain = r.plain && !b.test
	return readAs(b, r, src, of)
}

// A form tells of the rows of a connector what the record is and where it was read.
type form[T any] struct {
	record func(row *T) []byte
	plain  bool // it is text and no JSON
	// place returns a function for one batch of a source, which keeps what is the same for many
	// rows. nil: nobody wants to know.
	place func(source string) func(row *T) record.Origin
}

var bare = form[[]byte]{record: func(row *[]byte) []byte { return *row }}

var messages = form[kafka.Message[[]byte]]{
	record: func(m *kafka.Message[[]byte]) []byte { return m.Value },
	place: func(source string) func(m *kafka.Message[[]byte]) record.Origin {
		topic, partition, split := "", int32(0), ""
		return func(m *kafka.Message[[]byte]) record.Origin {
			if split == "" || m.Partition != partition || m.Topic != topic {
				topic, partition, split = m.Topic, m.Partition, fmt.Sprint(m.Topic, "/", m.Partition)
			}
			return record.Origin{Source: source, Split: split, Offset: m.Offset}
		}
	},
}

var lines = form[files.Line[[]byte]]{
	record: func(l *files.Line[[]byte]) []byte { return l.Value },
	place: func(source string) func(l *files.Line[[]byte]) record.Origin {
		return func(l *files.Line[[]byte]) record.Origin {
			return record.Origin{Source: source, Split: l.File, Offset: l.Number}
		}
	},
}

var answers = form[http.Answer[[]byte]]{
	record: func(a *http.Answer[[]byte]) []byte { return a.Value },
	place: func(source string) func(a *http.Answer[[]byte]) record.Origin {
		url, tick, split := "", time.Time{}, ""
		return func(a *http.Answer[[]byte]) record.Origin {
			if split == "" || !a.Tick.Equal(tick) || a.URL != url {
				url, tick, split = a.URL, a.Tick, a.URL+tickMark+a.Tick.Format(time.RFC3339)
			}
			return record.Origin{Source: source, Split: split, Offset: a.Number}
		}
	},
}

// readAs adds a source whose rows hold the records.
func readAs[T any](b *builder, r *reading, src stream.Source[T], of form[T]) stream.Stream[Row] {
	raw := stream.Read(b.g, r.name+r.again, src, timeRules(b, r, of)...)
	if r.source.Refuses && b.policy != "fail" {
		step := r.name
		if r.set.csv() {
			step += " lines" // which mean nothing without their header
		}
		b.refused = append(b.refused, b.rejects(stream.Rejects(raw), step, r.name, r.again))
	}
	return fields(b, r, raw, r.name+r.again+" fields", of)
}

// fields makes rows of records.
func fields[T any](b *builder, r *reading, raw stream.Stream[T], name string, of form[T]) stream.Stream[Row] {
	if of.plain {
		rows := texts(b, r, raw, name, of)
		if r.conform != nil {
			rows = r.conform(&builder{g: b.g, policy: "fail", json: b.json, trial: r.trial}, rows)
		}
		return rows
	}
	readers := sync.Pool{New: func() any { return codec.NewRowReader(r.schema, r.spare) }}
	outside := b.outside(r)
	rows := b.added(stream.ProcessMany(raw, name, func(out stream.Emitter[Row], records []T) error {
		x, _ := readers.Get().(*codec.RowReader)
		defer readers.Put(x)
		made, at := column.NewBatch(r.schema), make([]int, 0, len(records))
		for _, c := range made.Columns {
			if c.Type.Primitive() {
				c.Reserve(len(records))
			}
		}
		from := origins(r.name, records, of, b.sample)
		for i := range records {
			rec := of.record(&records[i])
			object, err := outside(rec)
			if err == nil {
				err = x.Read(object, made)
			}
			if err == nil {
				at = append(at, i)
				continue
			}
			out.For(i)
			if err = b.refuse(out, r.name, string(rec), from(i), err); err != nil {
				return err
			}
		}
		for k, i := range at {
			out.For(i)
			out.Emit(Row{Batch: made, At: int32(k), From: from(i)})
		}
		return nil
	}, b.uses()...))
	if r.conform != nil {
		rows = r.conform(&builder{g: b.g, policy: "fail", json: b.json, trial: r.trial}, rows)
	}
	return rows
}

// origins returns where each record was read, nil where nobody wants to know.
func origins[T any](source string, records []T, of form[T], sample *sampler) func(i int) *record.Origin {
	if of.place == nil {
		return func(int) *record.Origin { return nil }
	}
	place, all := of.place(source), make([]record.Origin, len(records))
	for i := range records {
		all[i] = place(&records[i])
	}
	for i := range sample.take(len(all)) {
		all[i].Sampled = true
	}
	return func(i int) *record.Origin { return &all[i] }
}
