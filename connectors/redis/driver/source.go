// Package driver implements the redis connector.
//
// The source reads a stream from the id that the checkpoint has, without a group, so that the server keeps nothing for it
// and each entry is read once. The sink's rows wait in the lake until their checkpoint is complete (package outbox). A batch
// for a stream is one script, which also notes the batch's key beside the stream: what is sent again is known.
//
// Concurrency: a client belongs to one goroutine. Durability: positions are in the checkpoint; the server keeps what it
// answered for if it has appendonly yes.
package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	redisdecl "github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

const (
	who       = "redis source"
	most      = 1000 // entries that are asked for at once
	triesMost = 30 * time.Second
	warnFor   = time.Hour // how long a job's status shows a loss
)

// Source is the spi.SourceDriver of kind "redis". The zero value is ready to use.
type Source struct{}

func read(c dataflow.Connector) (o option.Set, err error) {
	o, err = option.Read(who, sourceOptions, c.Options, nil)
	if err != nil {
		return o, err
	}
	return o, redisdecl.CheckURL(o.Text("url"))
}

// Check refuses unknown options and wrong types.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := read(c)
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(dataflow.Connector) (map[string]string, error) {
	return nil, errors.New("redis source: a stream never ends, so that a bounded run would never stop")
}

// position is the id of the last entry that was handed out.
type position struct {
	ID string `json:"id"`
}

// A reader is the spi.Reader of a stream.
type reader struct {
	taken.Feed
	split string   // "": another subtask reads it
	at    position // the turn's

	// Owned by the goroutine.
	client  *client
	gaps    gapFinder
	warning string        // the latest loss, which the job's status shows
	warned  time.Duration // when it was found, monotonic
}

// Open begins to read behind the place in the checkpoint.
func (Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, err := read(env.Connector)
	if err != nil {
		return nil, err
	}
	r := new(reader)
	if r.client, err = newClient(o.In(env)); err != nil {
		return nil, err
	}
	url := *r.client.url
	url.User = nil
	form := taken.Form{Package: "redis", URL: strings.TrimSuffix(url.String(), "/") + "/" + o.Text("stream")}
	form.Record = func(e inbox.Entry) ([]byte, error) {
		_, text, err := taken.Text(e)
		return text, err
	}
	if err := r.Begin(env, form); err != nil {
		return nil, err
	}
	if !spi.OwnsSplit(o.Text("stream"), 0, env.Index, env.Parallelism) {
		return r, nil
	}
	r.split = o.Text("stream")
	r.gaps = gapFinder{stream: r.split, passed: unknown}
	resumed := false
	for _, st := range restored {
		if st.Split != r.split {
			continue
		}
		if err = json.Unmarshal(st.Position, &r.at); err == nil {
			r.gaps.at, err = parseID(r.at.ID)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: restored state of stream %q is damaged: %q", who, st.Split, st.Position)
		}
		resumed = true
	}
	info, err := r.describe(ctx)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: stream %s: %w", who, r.split, err), r.client.close())
	}
	if resumed {
		r.advance(nil, info, func(note string) { r.Note("%s", note) })
	} else {
		r.gaps.begin(info, restored == nil && o.Text("start") == "end")
	}
	r.at.ID = r.gaps.at.String()
	r.Go(r.run)
	return r, nil
}

func (r *reader) describe(ctx context.Context) (streamInfo, error) {
	describe := newCommand(2, "XINFO", "STREAM", r.split)
	if err := r.client.do(ctx, describe); err != nil {
		return streamInfo{}, err
	}
	return parseInfo(describe)
}

// fetch waits up to a second for entries. It also returns the state of the stream after them.
func (r *reader) fetch() ([]entry, streamInfo, error) {
	read := newCommand(6, "XREAD", "COUNT", strconv.Itoa(most), "BLOCK", "1000", "STREAMS", r.split, r.gaps.at.String())
	describe := newCommand(2, "XINFO", "STREAM", r.split)
	if err := r.client.do(r.Ctx, read, describe); err != nil {
		return nil, streamInfo{}, err
	}
	entries, err := parseEntries(read)
	if err != nil {
		return nil, streamInfo{}, err
	}
	info, err := parseInfo(describe)
	return entries, info, err
}

// advance moves behind entries, and passes notes on those that the stream has lost to tell.
func (r *reader) advance(entries []entry, info streamInfo, tell func(note string)) {
	for _, note := range []string{r.gaps.advance(entries, info), r.gaps.report(clock.Wall().Monotonic())} {
		if note != "" {
			tell(note)
		}
	}
}

// warn reports a loss of the running job.
func (r *reader) warn(note string) {
	r.Env.Log.Warn(who + ": " + note)
	r.warning, r.warned = note, clock.Wall().Monotonic()
}

// run reads ahead of Poll.
func (r *reader) run() {
	defer r.client.close()
	defer func() {
		if note := r.gaps.report(r.gaps.next); note != "" {
			r.warn(note)
		}
	}()
	field := r.client.Text("field")
	loop := retry.Policy{First: time.Second, Max: triesMost}.Start(clock.Wall())
	for r.Ctx.Err() == nil {
		entries, info, err := r.fetch()
		switch {
		case wrongType(err):
			r.Fail(fmt.Errorf("%s: %s is no stream: %w", who, r.split, err))
			return
		case errors.Is(err, errReply):
			r.Fail(fmt.Errorf("%s: stream %s: %w", who, r.split, err))
			return
		case err != nil:
			if r.Away("the server", err); r.Ctx.Err() == nil {
				r.Env.Log.Warn("redis source: the server is asked again", "stream", r.split,
					"error", err, "pause", loop.Pause())
			}
			_ = loop.Wait(r.Ctx) // the loop sees its end
			continue
		}
		loop.Reset()
		if clock.Wall().Monotonic()-r.warned > warnFor {
			r.warning = ""
		}
		r.advance(entries, info, r.warn)
		r.Say(r.warning)
		for _, e := range entries {
			record := inbox.Entry{Number: int64(e.id.seq), At: int64(e.id.ms) * 1000, Record: e.record(field).Entry("")}
			if !r.Offer(taken.Record{Entry: record, Log: e.id.String()}) {
				return
			}
		}
	}
}

// Splits returns the stream.
func (r *reader) Splits() (ids []string, version int) {
	if r.split == "" {
		return nil, 1
	}
	return []string{r.split}, 1
}

// Poll decodes entries.
func (r *reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	n, err = r.Feed.Poll(b, most, bad, func(e taken.Record, _ bool) { r.at.ID = e.Log })
	return 0, n, err
}

// Place implements spi.Placer.
func (r *reader) Place(int) string { return fmt.Sprintf("entry %s of %s", r.at.ID, r.Form.URL) }

// Supply implements spi.Supplier.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	switch {
	case r.split == "":
		return to
	case r.Queued() > 0:
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether another subtask reads the stream.
func (r *reader) Ended() bool { return r.split == "" }

// Snapshot returns the place in the stream.
func (r *reader) Snapshot() []dataflow.SplitState {
	if r.split == "" {
		return nil
	}
	text, err := json.Marshal(r.at)
	if err != nil {
		panic(err) // a text
	}
	return []dataflow.SplitState{{Split: r.split, Position: text}}
}

// Completed needs nothing: the server keeps no place.
func (*reader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// NeedsCheckpoint implements spi.Idler.
func (*reader) NeedsCheckpoint() bool { return false }

// Lag returns the entries that were read and not handed out.
func (r *reader) Lag() int64 { return r.Queued() }

// Close stops reading.
func (r *reader) Close() error {
	r.End()
	return nil
}
