package flow

import (
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/stream"
)

// common are the settings that every source has in a flow: the types of its fields, and how event time advances.
var common = []Setting{
	{Name: "fields", Type: Fields, Doc: "types of fields, such as {sku: string, price: \"decimal(10,2)\"}; one that ends in ? may be missing or null. Other fields are what the JSON has"},
	{Name: "time", Type: Text, Doc: "the field that says when a record happened, for windows and dedupe"},
	{Name: "out_of_order", Type: Span, Doc: "how much older than the newest a record may be and still count in its window; 10s by default"},
	{Name: "idle_timeout", Type: Span, Doc: "how long a partition may be silent before the watermark advances without it; 1m by default"},
	{Name: "follow_clock", Type: Span, Doc: "after this long without records, a partition that is caught up lets the watermark follow the clock, so that the last window closes; never by default"},
	{Name: "max_ahead", Type: Span, Doc: "how far ahead of the clock a record may be and still advance the watermark; 24h by default"},
}

// noTime is the event time of a record that has none.
var noTime = scan.NoTime

// replayLag keeps all windows of a replay open until its end, because dead letters come in any order.
const replayLag = 200 * 365 * 24 * time.Hour

func (r *reading) lag() time.Duration { return r.set.Span("out_of_order", 10*time.Second) }

// checkTime reports settings of event time that could have no effect.
func (r *reading) checkTime() {
	for _, name := range []string{"idle_timeout", "follow_clock", "max_ahead"} {
		if r.set.Has(name) && r.time == "" && !r.source.RecordTime {
			r.set.Fault(name, "%s needs event time: name the field that holds it, time: FIELD", name)
		}
	}
	if r.set.Has("follow_clock") && r.set.Has("idle_timeout") {
		r.set.Fault("idle_timeout", "with follow_clock a silent partition does not hold the watermark back: leave idle_timeout out")
	}
}

// eventTime returns the rule for the event time of a source, or nil if it has none.
func (b *builder) eventTime(r *reading) *scan.EventTime {
	if r.time == "" && !r.source.RecordTime {
		return nil
	}
	t := &scan.EventTime{
		Field: r.time, Lag: r.lag(), Idle: r.set.Span("idle_timeout", time.Minute),
		FollowClock: r.set.Span("follow_clock", 0), MaxAhead: r.set.Span("max_ahead", 0),
	}
	if b.trial != nil {
		t.Accept = b.accepted(r)
	}
	return t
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
