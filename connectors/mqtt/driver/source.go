// Package driver implements the mqtt connector.
//
// The broker hears that it may forget a message when a checkpoint has it. What it did not hear of it sends again when a
// session goes on, in order and with the same numbers: the source knows these, from memory or the checkpoint, and gives
// each once (window.go). The sink's rows wait in the lake until their checkpoint is complete (package outbox).
//
// Concurrency: a reader and its client have goroutines, which share the window with the turn behind a mutex. Durability: the broker's, which
// needs persistence for it.
package driver

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	mqttdecl "github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

const (
	who       = "mqtt source"
	split     = "session"
	triesMost = 30 * time.Second
)

// Source is the spi.SourceDriver of kind "mqtt". The zero value is ready to use.
type Source struct{}

func read(c dataflow.Connector) (o option.Set, err error) {
	o, err = option.Read(who, sourceOptions, c.Options, nil)
	if err != nil {
		return o, err
	}
	for _, filter := range o.List("topics") {
		if err := checkFilter(filter); err != nil {
			return o, fmt.Errorf("%s: %w", who, err)
		}
	}
	return o, mqttdecl.CheckURL(o.Text("url"))
}

// Check refuses unknown options and wrong types.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := read(c)
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(dataflow.Connector) (map[string]string, error) {
	return nil, errors.New("mqtt source: nobody knows what will still be published, so that a bounded run would never stop")
}

// position is what a checkpoint has of a session.
type position struct {
	Topics  []string `json:"topics"`            // that the session is subscribed to
	Unheard []byte   `json:"unheard,omitempty"` // what was read and the broker may send again: number (u16) and CRC-32C (u32) of each, big-endian
	To      uint64   `json:"to"`                // how many messages this process had read
}

// A reader is the spi.Reader of a session.
type reader struct {
	taken.Feed
	option.Set
	client     string
	topics     selection
	subscribed atomic.Pointer[[]string] // filters that the session may be subscribed to
	window     window
	heard      chan struct{} // a checkpoint is complete
	last       atomic.Int64  // number of the last message
	owns       bool
	known      bool // a checkpoint had the session
}

// Open connects, if this is the first subtask.
func (Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, err := read(env.Connector)
	if err != nil {
		return nil, err
	}
	r := &reader{Set: o.In(env), topics: newSelection(o.List("topics")), heard: make(chan struct{}, 1), owns: env.Index == 0}
	r.client = cmp.Or(o.Text("client"), "weir-"+string(env.Pipeline)+"-"+string(env.Operator))
	address, err := url.Parse(o.Text("url"))
	if err != nil {
		return nil, err
	}
	address.User = nil // dead letters have the address
	if err := r.Begin(env, taken.Form{Package: "mqtt", URL: address.String(), Record: r.record}); err != nil || !r.owns {
		return r, err
	}
	r.subscribed.Store(new([]string))
	for _, st := range restored {
		var at position
		if err := json.Unmarshal(st.Position, &at); err != nil || len(at.Unheard)%6 != 0 {
			return nil, fmt.Errorf("%s: restored state is damaged: %q", who, st.Position)
		}
		r.known = true
		r.subscribed.Store(&at.Topics)
		r.window.restore(at.Unheard)
	}
	s, err := r.connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	r.Go(func() { r.run(s) })
	return r, nil
}

// run connects again whenever the connection breaks.
func (r *reader) run(s *subscriber) {
	loop := retry.Policy{First: time.Second, Max: triesMost}.Start(clock.Wall())
	for {
		began := clock.Wall().Monotonic()
		err := s.serve()
		if r.Ctx.Err() != nil {
			return
		}
		if errors.Is(err, spi.ErrStop) {
			r.Fail(err)
			return
		}
		if clock.Wall().Monotonic()-began > triesMost {
			loop.Reset()
		}
		for s = nil; s == nil; {
			r.Away("the broker", err)
			r.Env.Log.Warn("mqtt source: the broker is asked again", "error", err, "pause", loop.Pause())
			if loop.Wait(r.Ctx) != nil {
				return
			}
			s, err = r.connect(r.Ctx)
		}
		r.Here()
	}
}

// hear lets the broker hear what a checkpoint has.
func (r *reader) hear() {
	select {
	case r.heard <- struct{}{}:
	default:
	}
}

// record makes the JSON object of a message.
func (r *reader) record(e inbox.Entry) ([]byte, error) {
	n := 2 + int(binary.BigEndian.Uint16(e.Record))
	topic, value := string(e.Record[2:n]), e.Record[n:]
	m := mqttdecl.Message[any]{Topic: topic, Value: json.RawMessage(value)}
	switch {
	case r.topics.unwanted(topic):
		return nil, taken.ErrNone
	case !utf8.ValidString(topic):
		return value, fmt.Errorf("the topic %q: %s", topic, cell.NotUTF8([]byte(topic)))
	case !utf8.Valid(value):
		return value, fmt.Errorf("what was published to %s: %s", topic, cell.NotUTF8(value))
	case r.Text("format") == "text":
		m.Value = string(value)
	case !json.Valid(value):
		return value, fmt.Errorf("what was published to %s is no JSON: format: text takes it as it is", topic)
	}
	return json.Marshal(m)
}

// Splits returns the session.
func (r *reader) Splits() (ids []string, version int) {
	if !r.owns {
		return nil, 1
	}
	return []string{split}, 1
}

// Poll decodes messages.
func (r *reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (at, n int, err error) {
	n, err = r.Feed.Poll(b, most, bad, func(e taken.Record, _ bool) { r.window.read(uint64(e.Number) + 1) })
	return 0, n, err
}

// Supply implements spi.Supplier.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	switch {
	case !r.owns:
		return to
	case r.Queued() > 0:
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether another subtask reads.
func (r *reader) Ended() bool { return !r.owns }

// Snapshot returns what was read and the broker may send again.
func (r *reader) Snapshot() []dataflow.SplitState {
	if !r.owns {
		return nil
	}
	at := position{Topics: *r.subscribed.Load()}
	at.Unheard, at.To = r.window.state()
	text, err := json.Marshal(at)
	if err != nil {
		panic(err) // texts and numbers
	}
	return []dataflow.SplitState{{Split: split, Position: text}}
}

// Completed lets the broker forget what the checkpoint has.
func (r *reader) Completed(_ dataflow.Epoch, all []dataflow.SplitState) {
	for _, st := range all {
		var at position
		if json.Unmarshal(st.Position, &at) == nil && r.owns {
			r.window.kept(at.To)
			r.hear()
		}
	}
}

// NeedsCheckpoint implements spi.Idler. A message that awaits its acknowledgement has changed the position.
func (*reader) NeedsCheckpoint() bool { return false }

// Lag returns the messages that came and were not handed out; what the broker has is not known.
func (r *reader) Lag() int64 { return r.Queued() }

// Close ends the connection; the session goes on.
func (r *reader) Close() error {
	r.End()
	return nil
}
