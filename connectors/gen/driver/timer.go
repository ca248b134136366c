package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/located"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Timer is the spi.SourceDriver of kind "timer". The zero value is ready to use.
type Timer struct {
	Clock clock.Clock // nil: the wall clock
}

const (
	maxRandomSize = 16 << 20
	maxPollBytes  = 1 << 20 // a poll ends with the record that exceeds it
	alphabet      = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
)

func readTimer(stored map[string]string) (option.Set, *cron.Schedule, error) {
	o, err := option.Read("timer source", timerOptions, stored, nil)
	if err != nil {
		return o, nil, err
	}
	schedule, err := cron.Read(stored, "every")
	switch {
	case err != nil:
		err = fmt.Errorf("timer source: %w", err)
	case schedule == nil && !o.Has("every"):
		err = errors.New("timer source: set every or cron")
	case schedule == nil && o.Span("every") < time.Millisecond:
		err = errors.New("timer source: every must be at least 1ms")
	case o.Has("text") && o.Has("random_size"):
		err = errors.New("timer source: text and random_size exclude each other")
	case o.Size("random_size") > maxRandomSize:
		err = errors.New("timer source: random_size can be at most 16MiB")
	}
	return o, schedule, err
}

func declareTimer(in *spec.Input) {
	if in.Values.Text(option.LineFormat.Name) != "json" && !in.ReadAsText() {
		in.Fail("fields", "the field line of a timer is a string: cast it in a step")
	}
	_, _, err := readTimer(in.Options)
	in.Check("", err)
}

// Check implements spi.SourceDriver.
func (Timer) Check(c dataflow.Connector, _ map[string]string) error {
	_, _, err := readTimer(c.Options)
	return err
}

// Open implements spi.SourceDriver.
func (t Timer) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, schedule, err := readTimer(env.Connector.Options)
	if err != nil {
		return nil, err
	}
	r := &timerReader{
		env: env, clock: cmp.Or(t.Clock, clock.Wall()), shape: located.ShapeOf(env.Elem), schedule: schedule,
		every: o.Span("every").Microseconds(), records: o.Whole("records"), text: o.Text("text"), random: o.Size("random_size"),
	}
	if spi.OwnsSplit(gen.TimerKind, 0, env.Index, env.Parallelism) {
		r.splits = []string{gen.TimerKind}
	}
	r.tick, r.left = r.clock.Now().UnixMicro(), r.records
	if schedule != nil {
		r.left = 0
	}
	for _, st := range restored {
		if _, err := fmt.Sscan(string(st.Position), &r.tick, &r.left, &r.emitted); err != nil {
			return nil, fmt.Errorf("timer source: restored state is damaged: %q", st.Position)
		}
	}
	return r, nil
}

// A timerReader is the spi.Reader of a Timer. Times are in microseconds.
type timerReader struct {
	env    spi.Env
	clock  clock.Clock
	shape  located.Shape
	splits []string // none if another subtask emits the records
	alarm  clock.Timer
	arena  spi.Arena

	schedule               *cron.Schedule // nil with every
	every, records, random int64
	text                   string

	// These are the position.
	tick    int64 // the latest
	left    int64 // records of that tick that are not emitted yet
	emitted int64 // records of all ticks
}

// Poll emits the records that are due. Of the ticks that were missed, only the latest counts.
func (r *timerReader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	if r.Ended() {
		return 0, 0, nil
	}
	if r.left == 0 {
		now := r.clock.Now()
		due := r.due(now)
		if due.After(now) {
			r.wakeAfter(due.Sub(now))
			return 0, 0, nil
		}
		r.tick, r.left = due.UnixMicro(), r.records
	}
	for size := 0; n < most && r.left > 0 && size < maxPollBytes; n++ {
		row, content := b.Extend(1), r.content()
		if err := r.env.Value.Decode(content, r.shape.Value(row), &r.arena); err != nil {
			return 0, n, fmt.Errorf("timer source: %w", err)
		}
		r.shape.Locate(row, gen.TimerKind, r.emitted)
		if r.env.Elem == spec.RecordType {
			(*spec.Record)(row).Time = r.tick
		}
		b.Head().Times[b.Len()-1] = r.tick
		r.left, r.emitted, size = r.left-1, r.emitted+1, size+len(content)
	}
	return 0, n, nil
}

// due returns the time of the next tick.
func (r *timerReader) due(now time.Time) time.Time {
	if r.schedule != nil {
		return r.schedule.Due(time.UnixMicro(r.tick), now)
	}
	return time.UnixMicro(r.tick + max((now.UnixMicro()-r.tick)/r.every, 1)*r.every)
}

// content returns the next record. Random text depends only on the position.
func (r *timerReader) content() []byte {
	if r.random == 0 {
		return []byte(r.text)
	}
	text, random := make([]byte, r.random), rand.New(rand.NewPCG(uint64(r.tick), uint64(r.emitted)))
	for i := range text {
		text[i] = alphabet[random.IntN(len(alphabet))]
	}
	return text
}

func (r *timerReader) wakeAfter(d time.Duration) {
	if r.alarm == nil {
		r.alarm = r.clock.AfterFunc(d, r.env.Wake)
		return
	}
	r.alarm.Reset(d)
}

// Splits returns the one split, if this subtask owns it.
func (r *timerReader) Splits() (ids []string, version int) { return r.splits, 1 }

// Supply implements spi.Supplier.
func (r *timerReader) Supply(to []spi.Supply) []spi.Supply {
	switch {
	case r.Ended():
		return to
	case r.left > 0:
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether another subtask emits the records.
func (r *timerReader) Ended() bool { return r.splits == nil }

// Snapshot returns the position.
func (r *timerReader) Snapshot() []dataflow.SplitState {
	if r.Ended() {
		return nil
	}
	return []dataflow.SplitState{{Split: gen.TimerKind, Position: fmt.Append(nil, r.tick, r.left, r.emitted)}}
}

// Completed does nothing: nobody outside follows the position.
func (*timerReader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// NeedsCheckpoint implements spi.Idler.
func (*timerReader) NeedsCheckpoint() bool { return false }

// Lag returns -1, because a timer has no backlog.
func (*timerReader) Lag() int64 { return -1 }

// Close stops the alarm.
func (r *timerReader) Close() error {
	if r.alarm != nil {
		r.alarm.Stop()
	}
	return nil
}
