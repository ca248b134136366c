package flow

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/stream"
)

// timeSettings are those of every source that say how event time advances.
var timeSettings = []Setting{
	{Name: "time", Type: Text, Doc: "the field that says when a record happened, for windows and dedupe"},
	{Name: "out_of_order", Type: Span, Doc: "how much older than the newest a record may be and still count in its window; 10s by default"},
	{Name: "idle_timeout", Type: Span, Doc: "how long a partition may be silent before the watermark advances without it; 1m by default"},
	{Name: "follow_clock", Type: Span, Doc: "after this long without records, a partition that is caught up lets the watermark follow the clock, so that the last window closes; never by default"},
	{Name: "max_ahead", Type: Span, Doc: "how far ahead of the clock a record may be and still advance the watermark; 24h by default"},
}

// noTime is the event time of a record whose time field is missing, null or unreadable. It is not 0, which
// records do have, and sinks that keep milliseconds write it as 0.
var noTime = time.UnixMicro(1)

// replayLag keeps all windows of a replay open until its end, because dead letters come in any order.
const replayLag = 200 * 365 * 24 * time.Hour

func (r *reading) lag() time.Duration { return r.set.Span("out_of_order", 10*time.Second) }

// checkTime reports settings of event time that could have no effect.
func (r *reading) checkTime() {
	for _, name := range []string{"idle_timeout", "follow_clock", "max_ahead"} {
		if r.set.Has(name) && r.time == "" && !r.source.Timed {
			r.set.Fault(name, "%s needs event time: name the field that holds it, time: FIELD", name)
		}
	}
	if r.set.Has("follow_clock") && r.set.Has("idle_timeout") {
		r.set.Fault("idle_timeout", "with follow_clock a silent partition does not hold the watermark back: leave idle_timeout out")
	}
}

// timeRules returns the rule for the event time of a source, if it has any.
func timeRules[T any](b *builder, r *reading, of form[T]) []stream.TimeRule[T] {
	var rule stream.TimeRule[T]
	switch {
	case r.time != "":
		rule = stream.EventTime(timeOf(b, r, of), r.lag())
	case r.source.Timed:
		rule = stream.RecordTime[T](r.lag())
	default:
		return nil
	}
	if r.set.Has("follow_clock") {
		rule = rule.FollowClock(r.set.Span("follow_clock", 0))
	} else {
		rule = rule.Idle(r.set.Span("idle_timeout", time.Minute)).KeepLag()
	}
	if b.trial != nil {
		rule = rule.Only(accepted(b, r, of))
	}
	return []stream.TimeRule[T]{rule.Ahead(r.set.Span("max_ahead", 0))}
}

// timeOf reads the time of a record before the rest of it.
func timeOf[T any](b *builder, r *reading, of form[T]) func(T) time.Time {
	schema := &column.Schema{Fields: []column.Field{column.Col(r.time, column.Of(column.KindTimestamp))}}
	type reader struct {
		json *codec.RowReader
		to   *column.Batch
		row  T // here, so that a row is not moved to the heap for form.record
	}
	pool := sync.Pool{New: func() any { return &reader{json: codec.NewRowReader(schema, nil), to: column.NewBatch(schema)} }}
	outside := b.outside(r)
	return func(row T) time.Time {
		x, _ := pool.Get().(*reader)
		defer pool.Put(x)
		x.to.Reset()
		x.row = row
		object, err := outside(of.record(&x.row))
		if err != nil || x.json.Read(object, x.to) != nil || x.to.Columns[0].Null(0) {
			return noTime
		}
		return time.UnixMicro(x.to.Columns[0].Longs[0])
	}
}

// mayLackTime reports whether the source accepts records without an event time.
func (r *reading) mayLackTime() bool {
	i := r.schema.Index(r.time)
	return r.time != "" && i >= 0 && r.spare[i]
}

var errNoTime = errors.New("the record belongs to no window, because its time field is missing or null: drop such records with a where step, or give them a time")

// withTime refuses the rows that have no event time, where the flow can have any.
func (b *builder) withTime(rows stream.Stream[Row], sources []reading) stream.Stream[Row] {
	if b.again == nil && !slices.ContainsFunc(sources, func(r reading) bool { return r.mayLackTime() }) {
		return rows
	}
	step := b.step
	return b.added(stream.ProcessMany(rows, step+" timed", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if !out.Time().Equal(noTime) {
				out.Emit(r)
			} else if err := b.refuse(out, step, b.text(r), r.From, errNoTime); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}
