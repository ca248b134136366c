package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/connectors/internal/located"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const (
	who        = "tail source"
	stepEvery  = 250 * time.Millisecond
	listEvery  = 2 * time.Second
	aheadBytes = 1 << 20 // read and not yet decoded
)

// Source is the spi.SourceDriver of kind "tail". The zero value is ready to use.
type Source struct {
	Clock clock.Clock // nil: the wall clock
}

// NodeBound implements spi.NodeBound: the files are local.
func (Source) NodeBound(dataflow.Connector) bool { return true }

// Check refuses unknown options and wrong types.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := newReader(spi.Env{Connector: c})
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(dataflow.Connector) (map[string]string, error) {
	return nil, errors.New("tail source: a log never ends, so that a bounded run would never stop: read its files with the files source")
}

func newReader(env spi.Env) (*reader, error) {
	o, err := option.Read(who, options, env.Connector.Options, nil)
	if err != nil {
		return nil, err
	}
	r := &reader{env: env, path: o.Text("path"), named: o.Named(), start: o.Text("start"), keepEmpty: o.Text("empty") == "keep", bad: spi.BadRecords(o.Text("bad_records"))}
	for name, to := range map[string]**regexp.Regexp{"begins": &r.begins, "match": &r.match} {
		if text := o.Text(name); text != "" {
			if name == "match" && o.Has("begins") {
				text = "(?s)" + text // a dot goes on into the next line, as the record does
			}
			if *to, err = regexp.Compile(text); err != nil {
				return nil, fmt.Errorf("%s: option %q is %q: %w", who, name, text, err)
			}
		}
	}
	if err := dataflow.CheckLocalPath(r.path); err != nil {
		return nil, fmt.Errorf("%s: option \"path\": %w", who, err)
	}
	if _, err := filepath.Match(r.path, ""); err != nil {
		return nil, fmt.Errorf("%s: option \"path\" is %q: %w", who, r.path, err)
	}
	return r, nil
}

// Open finds the logs and begins to follow those that the subtask owns.
func (s Source) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (_ spi.Reader, err error) {
	r, err := newReader(env)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.closeParts()
		}
	}()
	if env.Value == nil {
		return nil, fmt.Errorf("%s: no format is set for the lines: use json or raw", who)
	}
	r.shape = located.ShapeOf(env.Elem)
	r.clock, r.claims = cmp.Or(s.Clock, clock.Wall()), samefile.Join(env)
	r.changed = sync.NewCond(&r.mu)
	if restored, err = r.begun(restored); err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	names, positions, err := r.positions(restored)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := r.resume(r.know(name), positions[name].Parts, positions[name].Past); err != nil {
			return nil, fmt.Errorf("%s: log %s: %w", who, name, err)
		}
	}
	r.fresh = restored == nil
	if err := r.list(); err != nil {
		return nil, err
	}
	if r.fresh {
		if err := r.keep(); err != nil {
			return nil, fmt.Errorf("%s: %w", who, err)
		}
	}
	r.fresh = false
	if len(r.logs) == 0 && env.Index == 0 {
		env.Log.Warn("tail source: no log matches yet", "path", r.path)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.wg.Go(r.run)
	return r, nil
}

// A position is where reading goes on in a log.
type position struct {
	Parts []place `json:"parts"`          // the oldest first
	Past  int64   `json:"past,omitempty"` // files that were written until then, microseconds, and are no parts were read
}

// A reader is the spi.Reader of one subtask.
type reader struct {
	env           spi.Env
	path, start   string
	named         func(path string) bool // whether a log that path finds is one that is read
	keepEmpty     bool                   // lines
	begins, match *regexp.Regexp         // nil: none
	bad           spi.BadRecords
	shape         located.Shape
	clock         clock.Clock
	claims        *samefile.Claims
	ctx           context.Context
	cancel        context.CancelFunc
	wg            sync.WaitGroup
	warnOfXZ      sync.Once
	arena         spi.Arena
	head          *chunk // being decoded
	given         string // where the last row came from
	first         string // the file with its beginning; "": there is none
	fresh         bool   // no log was listed before: older parts of those that are there are not read
	newest        int64  // when the newest file was written that was there then, microseconds

	// mu guards the rest.
	mu      sync.Mutex
	changed *sync.Cond // room was made, or the reader closes
	logs    []*log
	queue   []*chunk
	held    int // bytes of queue
	failure error
}

// run follows the logs until the reader closes.
func (r *reader) run() {
	defer r.closeParts()
	for listed := r.clock.Monotonic(); ; {
		for _, l := range r.logs { // this goroutine alone adds some
			err := r.step(l)
			if err != nil && !errors.Is(err, errMoving) {
				r.fail(err)
				return
			}
			r.mu.Lock()
			l.looked = true
			r.mu.Unlock()
		}
		if clock.Sleep(r.ctx, r.clock, stepEvery) != nil {
			return
		}
		if now := r.clock.Monotonic(); now-listed >= listEvery {
			listed = now
			err := r.list()
			r.env.Requests.Report("the file system", err)
			if err != nil {
				r.env.Log.Warn("tail source: looking for new logs failed", "path", r.path, "error", err)
			}
		}
	}
}

func (r *reader) closeParts() {
	if r.claims != nil {
		r.claims.Leave()
	}
	for _, l := range r.logs {
		for _, p := range l.parts {
			p.close()
		}
	}
}

func (r *reader) fail(err error) {
	if errors.Is(err, errStopped) {
		return
	}
	r.mu.Lock()
	r.failure = err
	r.mu.Unlock()
	r.env.Wake()
}

// list finds logs that are new. Older parts of a log are none of their own.
func (r *reader) list() error {
	names, err := r.find()
	if err != nil {
		return err
	}
	for i, n := range names {
		if names[i], err = filepath.Abs(n); err != nil {
			return err
		}
		if info, err := os.Stat(n); err == nil && r.fresh {
			r.newest = max(r.newest, info.ModTime().UnixMicro())
		}
	}
	var left []string
	for _, n := range names {
		if of, older := logOf(n); older && (slices.Contains(names, of) || r.known(of) != nil) {
			left = append(left, n)
			continue
		}
		if filepath.Ext(n) == ".xz" { // its compressed bytes would be taken for lines
			r.warnOfXZ.Do(func() {
				r.env.Log.Warn("tail source: files that end in .xz are not read: compress logs with gzip, zstd or bzip2", "file", n)
			})
			continue
		}
		info, err := os.Stat(n)
		if err != nil || !info.Mode().IsRegular() || strings.HasPrefix(filepath.Base(n), ".") || r.known(n) != nil || !r.ours(n, info) {
			continue
		}
		l := r.know(n)
		l.since = r.newest // a log that came since is new, all of it
		if r.fresh {
			err = r.begin(l, names)
		} else {
			err = r.goOn(l)
		}
		if err != nil {
			return fmt.Errorf("%s: log %s: %w", who, n, err)
		}
	}
	if r.fresh && len(left) > 0 && r.start == "beginning" {
		r.env.Log.Warn("tail source: these are older parts of logs and are not read: start: oldest begins with them", "files", strings.Join(left, " "))
	}
	return nil
}

// find returns the files that the options name.
func (r *reader) find() ([]string, error) {
	all, err := glob.Files(r.path)
	return slices.DeleteFunc(all, func(path string) bool { return !r.named(path) }), err
}

func (r *reader) known(name string) *log {
	for _, l := range r.logs {
		if l.name == name {
			return l
		}
	}
	return nil
}

func (r *reader) know(name string) *log {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := &log{name: name, at: len(r.logs)}
	r.logs = append(r.logs, l)
	return l
}

// put queues a chunk when there is room for it.
func (r *reader) put(c *chunk) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.held >= aheadBytes && r.ctx.Err() == nil {
		r.changed.Wait()
	}
	if r.ctx.Err() != nil {
		return errStopped
	}
	r.queue = append(r.queue, c)
	r.held += len(c.data)
	c.log.queued++
	if len(r.queue) == 1 {
		r.env.Wake()
	}
	return nil
}

// next returns the chunk to decode, nil without.
func (r *reader) next() *chunk {
	if r.head != nil {
		return r.head
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 {
		c := r.queue[0]
		r.queue[0], r.queue = nil, r.queue[1:]
		r.held -= len(c.data)
		r.changed.Broadcast()
		if !c.gone && !c.done && c.behind == nil {
			r.head = c
			return c
		}
		c.log.queued--
		c.log.past = max(c.log.past, c.past)
		if c.behind != nil {
			c.behind.at = c.part.at
			c.behind.at.File, c.behind.at.Born = c.file.Number, c.file.Born
		}
		if c.part.at.Done = true; c.gone {
			c.log.open = slices.DeleteFunc(c.log.open, func(p *part) bool { return p == c.part })
		}
	}
	return nil
}

// took goes on behind some records of the chunk that is being decoded.
func (r *reader) took(c *chunk, n int, line int64, records int) {
	c.before = tailOf(c.before, c.data[:n])
	c.at, c.line, c.data = c.at+int64(n), line, c.data[n:]
	for i := range c.ends {
		c.ends[i] -= n
	}
	c.ends = c.ends[min(records, len(c.ends)):]
	r.given = fmt.Sprintf("%s line %d", c.log.name, line)
	r.mu.Lock()
	defer r.mu.Unlock()
	c.part.at = placeBehind(c.before, c.at, line, c.mod, c.file)
	if len(c.data) == 0 {
		r.head = nil
		c.log.queued--
	}
}

// Place implements spi.Placer.
func (r *reader) Place(int) string { return r.given }

// Splits returns the logs owned.
func (r *reader) Splits() (ids []string, version int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.logs {
		ids = append(ids, l.name)
	}
	return ids, len(ids) + 1
}

// Supply implements spi.Supplier.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.logs {
		if l.queued > 0 || !l.looked {
			to = append(to, spi.Waiting)
		} else {
			to = append(to, spi.Dry)
		}
	}
	return to
}

// Ended reports false: a log never ends.
func (r *reader) Ended() bool { return false }

// Snapshot returns the place in every log owned.
func (r *reader) Snapshot() (out []dataflow.SplitState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.logs {
		at := position{Parts: []place{}, Past: l.past}
		for _, p := range l.open {
			at.Parts = append(at.Parts, p.at)
		}
		text, err := json.Marshal(at)
		if err != nil {
			panic("tail source: " + err.Error()) // numbers alone
		}
		out = append(out, dataflow.SplitState{Split: l.name, Position: text})
	}
	return out
}

// Completed forgets where the job began.
func (r *reader) Completed(dataflow.Epoch, []dataflow.SplitState) {
	if err := r.through(); err != nil {
		r.env.Log.Warn("tail source: the place where it began stays on the disk", "error", err)
	}
}

// NeedsCheckpoint implements spi.Idler.
func (*reader) NeedsCheckpoint() bool { return false }

// Lag returns the bytes, not records, that were read and not handed out, -1 without a log.
func (r *reader) Lag() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.logs) == 0 {
		return -1
	}
	return int64(r.held)
}

// Close stops reading.
func (r *reader) Close() error {
	r.cancel()
	r.mu.Lock()
	r.changed.Broadcast()
	r.mu.Unlock()
	r.wg.Wait()
	return nil
}
