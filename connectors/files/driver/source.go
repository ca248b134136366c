package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/erased"
	"github.com/weirstream/weir/connectors/internal/located"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const sourceWho = "files source"

// Source is the spi.SourceDriver of kind "files". The zero value is ready to use.
type Source struct {
	Stores objstore.Openers // the object stores that a path may name
	Clock  clock.Clock      // of the watch interval; nil: the wall clock
}

// Check refuses unknown options and wrong types.
func (s Source) Check(c dataflow.Connector, _ map[string]string) error {
	o, err := option.Read(sourceWho, sourceOptions, c.Options, nil)
	if err == nil {
		_, err = formOptions(o)
	}
	if err == nil {
		_, _, err = s.placeOf(o)
	}
	if err == nil {
		err = checkRepeat(c.Options)
	}
	return err
}

// placeOf returns the disk that the path names and the path there.
func (s Source) placeOf(o option.Set) (disk, string, error) {
	d, at, err := diskOf(s.Stores, o)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", sourceWho, err)
	}
	if strings.Contains(o.Text("move_to"), "://") {
		return nil, "", fmt.Errorf("%s: files are moved where they lie: name a folder there in move_to, such as /done", sourceWho)
	}
	if store, ok := d.(*objects); ok && o.Text("after") == afterMove {
		if !path.IsAbs(o.Text("move_to")) {
			return nil, "", fmt.Errorf("%s: in an object store, move_to is a path from the top of the bucket, such as /done", sourceWho)
		}
		store.include(path.Clean(o.Text("move_to")))
	}
	return d, at, nil
}

// Bound implements spi.Bounder.
func (s Source) Bound(c dataflow.Connector) (map[string]string, error) {
	if c.Options["repeat"] != "" {
		return map[string]string{"repeat": "0s"}, nil
	}
	if c.Options["watch_interval"] == "" {
		return nil, nil
	}
	return map[string]string{"watch_interval": "0s"}, nil
}

// formOptions returns what the options say of the files' form.
func formOptions(o option.Set) (f textfile.Options, err error) {
	f.Encoding = o.Text("encoding")
	if _, err := charset.Named(f.Encoding); err != nil {
		return f, fmt.Errorf("%s: option \"encoding\": %w", sourceWho, err)
	}
	if f.Separator, err = textfile.ParseSeparator(o.Text("separator")); err != nil {
		return f, fmt.Errorf("%s: option \"separator\": %w", sourceWho, err)
	}
	if err := f.SetStyle(o.Text("decimal"), o.Text("dates")); err != nil {
		return f, fmt.Errorf("%s: %w", sourceWho, err)
	}
	if f.Syntax, err = quotingOf(o.Text("quote"), o.Text("escape")); err != nil {
		return f, fmt.Errorf("%s: %w", sourceWho, err)
	}
	f.SkipLines = int(o.Whole("skip_lines"))
	f.Only, f.Sheet = o.Text("extra_columns") == "refuse", o.Text("sheet")
	switch o.Text("header") {
	case "true":
		f.Header = textfile.Present
	case "false":
		f.Header = textfile.Absent
	}
	return f, nil
}

// Rereadable implements spi.Rereadable: what is to become of files that were read is done by one
// reader at a time.
func (Source) Rereadable(c dataflow.Connector) bool {
	return cmp.Or(c.Options["after"], afterKeep) == afterKeep
}

// NodeBound implements spi.NodeBound: nothing says that other nodes see the same local folder.
func (Source) NodeBound(c dataflow.Connector) bool {
	return !strings.Contains(c.Options["path"], "://")
}

// Open lists the files and starts to read those that the subtask owns.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	s.Stores = s.Stores.Counting(ctx)
	r, err := s.open(ctx, env, restored)
	if isRefused(err) {
		later := erasure.NewContext(context.Background(), erasure.FromContext(ctx))
		open := func() (*reader, error) { return s.open(later, env, restored) }
		return newRefused(env, cmp.Or(s.Clock, clock.Wall()), restored, open, err), nil
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (s Source) open(ctx context.Context, env spi.Env, restored []dataflow.SplitState) (_ *reader, err error) {
	o, err := option.Read(sourceWho, sourceOptions, env.Connector.Options, nil)
	if err != nil {
		return nil, err
	}
	o = o.In(env)
	r := &reader{
		env: env, watch: o.Span("watch_interval"), bad: spi.BadRecords(o.Text("bad_records")),
		maxLine: int(o.Size("max_record_bytes")), clock: s.Clock, known: map[string]*split{}, told: map[string]bool{}, arena: new(spi.Arena),
		after: o.Text("after"), moveTo: o.Text("move_to"), suffix: cmp.Or(o.Text("suffix"), doneSuffix), exact: o.Switch("exact"), content: o.Text("content"), element: o.Text("element"), lists: o.List("lists"),
	}
	r.cellRules = cellRules{trim: o.Switch("trim"), infer: o.Switch("infer_types"), null: o.Text("null_value"), names: o.List("header_names")}
	if every := o.Span("repeat"); every > 0 {
		r.watch, r.repeats = every, true
	}
	if r.over = o.Text("suffix"); r.after == afterRename {
		r.over = r.suffix
	}
	r.step = step{maxFiles: o.Whole("max_files"), maxBytes: o.Size("max_bytes")}
	r.readerSchema, r.stamps = o.Text("reader_schema"), o.Switch(stampsOption)
	if r.form, err = formOptions(o); err != nil {
		return nil, err
	}
	r.named, r.shape = o.Named(), located.ShapeOf(env.Elem)
	if err := r.codec(o.Text("columns")); err != nil {
		return nil, err
	}
	if err := r.rescueIn(o.Text(rescuedOption)); err != nil {
		return nil, err
	}
	r.clock = cmp.Or(r.clock, clock.Wall())
	if r.disk, r.path, err = s.placeOf(o); err != nil {
		return nil, err
	}
	r.pattern = r.whole(r.path)
	if r.after == afterMove {
		r.moved = r.whole(path.Clean(r.moveTo))
	}
	defer func() {
		if err != nil {
			r.closePlace()
		}
	}()
	erasures, err := erased.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	r.filter = erasures.Filter(r.takeCut)
	r.unopened = map[string]failedOpens{}
	r.changed = sync.NewCond(&r.mu)
	r.claims = samefile.Join(env)
	if err := r.restore(restored); err != nil {
		return nil, err
	}
	if r.repeats {
		r.lastPass = cmp.Or(r.lastPass, r.clock.Now().UnixMilli())
	}
	r.mayBeEmpty = restored != nil && r.after != afterKeep
	found, err := r.list(ctx)
	if err == nil && len(found) == 0 && r.watch > 0 {
		r.env.Log.Warn("files source: no file matches yet", "path", r.pattern)
	}
	if err != nil {
		return nil, err
	}
	if restored == nil || r.watch > 0 || slices.ContainsFunc(restored, func(st dataflow.SplitState) bool {
		var p position
		return json.Unmarshal(st.Position, &p) == nil && p.More
	}) {
		r.add(found)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.wg.Go(r.read)
	if r.watch > 0 {
		r.wg.Go(r.look)
	}
	if r.after != afterKeep {
		r.tidying.Go(r.tidy)
	}
	if r.after == afterDelete && env.Index == 0 {
		r.wg.Go(func() { r.sweeps(r.ctx) })
	}
	return r, nil
}

// codec prepares how records become rows.
func (r *reader) codec(columns string) (err error) {
	if r.content == "parquet" && codec.IsRow(r.env.Elem) {
		r.rowJSON = jsoncodec.ForRows()
		return nil
	}
	decoding, err := spec.DecodingOf(r.env)
	if err != nil {
		return err
	}
	if decoding.CSV != nil || columns != "" && r.env.Connector.Format == "csv" {
		return r.readColumns(decoding, columns)
	}
	switch r.env.Connector.Format {
	case "csv":
		if r.csv, err = csvcodec.New(r.shape.Elem); err != nil {
			return fmt.Errorf("%s: %w", sourceWho, err)
		}
		r.form.Cells, r.form.Columns, r.form.Of = true, r.csv.Wanted(), r.shape.Elem.String()
		r.form.Cure = "; a tag such as weir:\"order_no\" names a field's column, which may be missing for pointers and with the tag omitempty"
		return nil
	case "json":
		r.spaces = true
	}
	if r.env.Value == nil {
		return errors.New("files source: no format is set for the lines: use json, csv or raw")
	}
	if r.content == csvObjects {
		r.form.Cells, r.form.Header = true, textfile.First
		return nil
	}
	r.form.AnyBytes = columnar(r.content) || r.shape.Elem.Kind() == reflect.Slice && r.content != "xml"
	named, _ := charset.Named(r.form.Encoding) // formOptions has checked it
	r.decodes = r.form.AnyBytes && (r.content == "text" || r.content == jsonArray) && (named != nil || decoding.JSON)
	if r.content == "text" && decoding.Objects {
		r.form.JSON, r.spaces = textfile.ByFirstValue, !r.exact
	}
	r.shares = r.env.Elem == spec.RecordType && r.env.Connector.Format == "raw" && !r.form.Only
	for _, h := range r.env.Hooks {
		if h.Lend != nil && r.shares {
			r.lend = h.Lend
		}
	}
	if r.form.Only {
		r.env.Value, err = jsoncodec.Only(r.env.Value)
	}
	return err
}

// textOptions returns the options with which a file is opened.
func (r *reader) textOptions() textfile.Options {
	options := r.form
	options.AnyBytes = options.AnyBytes && !r.decodes
	if options.AnyBytes {
		options.JSON = textfile.Lines
	}
	return options
}

// A split is one file. What stands first belongs to the turn, the rest to the
// goroutine that reads; the reader's mu guards both.
type split struct {
	path  string
	id    samefile.ID // zero: unknown
	at    int         // in the reader's splits
	mod   int64       // when the file was written last, as of size; nanoseconds
	away  bool        // a checkpoint has all of it, and it is to go
	rests bool        // nobody seemed to write it any more when that was asked last

	damaged bool        // a part of it could not be read, and is in no dead letter either
	gone    bool        // it went
	lost    bool        // another file took its name: it goes when what was read of it is handed out
	next    int64       // offset in the text after the last record handed out
	line    int64       // lines before next
	done    bool        // all that was there has been handed out
	begun   bool        // some of it has, and the rest belongs to the same backlog
	ended   mark        // of the text before next, if the file ended there when it was read
	of      samefile.ID // the file that next counts in, where another one may take its place; zero: id

	listed uint64 // inode number in the listing that size is from; 0: unknown
	stamp  stamp  // in the last listing; of a kept file, in the last one before a visit
	proof  proof

	from     int64 // offset up to which records were queued
	fromLine int64
	before   mark          // of the text before from
	again    bool          // it had been read to its end before
	size     int64         // bytes of the file when it was last read
	queued   bool          // it is to be read, or being read
	visits   int           // that have begun
	pending  bool          // something behind from was not read: it may not be whole
	since    time.Duration // when size was found
	rest     time.Duration // with pending: how long the file must keep its size before its end counts
	vanished bool          // it was reported as removed while pending

	overwritten bool // it no longer has all records that were read from it
}

// A reader is the spi.Reader of one subtask.
type reader struct {
	readerSchema string         // of Avro files
	rescuer      *jsonRescuer   // nil without rescuedOption, and for CSV
	stamps       bool           // see stampsOption
	filter       *erased.Filter // nil without erasures
	cuts         []erasure.Cut  // of the filter

	lend func(lines []byte, reuse func()) // the job's spi.Hook.Lend, or nil

	outside.State

	mayBeEmpty bool // it resumes, and may have moved or deleted all its files
	repeats    bool // each listing reads the files again
	cellRules  cellRules
	lastPass   int64 // with repeats: when it began, in Unix milliseconds; guarded by mu

	env      spi.Env
	path     string
	pattern  string                 // path, in the form that the names of files have
	named    func(path string) bool // whether a file that path finds is one that is read
	watch    time.Duration
	bad      spi.BadRecords
	form     textfile.Options
	shape    located.Shape
	csv      *csvcodec.Codec // for the structs of a Go job
	asJSON   structJSON      // if it gets them as JSON
	columns  *csvColumns     // for record.Rows; without either, records are read by env.Value
	rowJSON  spi.Codec       // not nil: the rows are record.Rows, with the columns of Parquet files
	spaces   bool            // a line of spaces holds nothing
	shares   bool            // records point into their chunk, which is safe because no state keeps a spec.Record
	decodes  bool            // the text is converted to UTF-8, although the rows are bytes
	maxLine  int
	after    string // what becomes of files that were read
	moveTo   string
	moved    string // the same as a whole path; "": nowhere
	suffix   string // of files that were read, with afterRename
	over     string // files whose names end so are passed over
	exact    bool   // lines stay as they are
	disk     disk
	content  string // of files
	element  string // of XML that is a record
	lists    []string
	clock    clock.Clock
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	tidying  sync.WaitGroup
	arena    *spi.Arena
	claims   *samefile.Claims
	listings listings
	told     map[string]bool // files set aside that have grown; those that the log told of
	head     chunk           // being decoded
	unended  bool            // the last record that was decoded has no line end

	// mu guards the rest.
	mu       sync.Mutex
	changed  *sync.Cond // there is something to read, room was made, or the reader closes
	splits   []*split   // those that went leave in Splits
	ids      []string
	version  int               // of ids
	known    map[string]*split // by path
	away     []*split          // to be tidied
	closed   bool
	backlog  []*split      // that PastBacklog waits for; nil before its first call
	peersBy  time.Duration // when the other subtasks have seen the files of the last listing
	todo     []task
	step     step
	queue    []chunk
	held     int // bytes of queue
	failure  error
	unopened map[string]failedOpens // listed files that were missing when their turn came
}

// A task is a file to read from where the last visit stopped.
type task struct {
	split *split
	final bool // it has rested: its end is its end
}

// take makes a file one of ours, and reads it unless it is done.
func (r *reader) take(s *split) {
	s.at, r.known[s.path] = len(r.splits), s
	if !s.done {
		s.queued = true
		r.todo = append(r.todo, task{split: s})
	}
	r.splits = append(r.splits, s)
	r.ids = append(r.ids[:len(r.ids):len(r.ids)], s.path)
	r.version++
}

// add takes up files that are new, and those of ours that have more to read.
func (r *reader) add(found []*split) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queueFiles(found)
}

// addListed is add for a later listing, which has taken some time.
func (r *reader) addListed(found []*split, took time.Duration) {
	r.mu.Lock()
	before := len(r.todo)
	r.queueFiles(found)
	news := len(r.todo) > before
	if news {
		r.awaitPeers(took)
	}
	r.mu.Unlock()
	if news {
		r.env.Wake() // the subtask is no longer idle, however long the first file takes to open
	}
}

// queueFiles is add for a caller that holds mu.
func (r *reader) queueFiles(found []*split) {
	r.follow(found)
	r.noteUnlisted(found)
	for _, f := range found {
		switch s := r.known[f.path]; {
		case s != nil:
			r.again(s, f)
		case spi.OwnsSplit(f.path, 0, r.env.Index, r.env.Parallelism) && !r.outdated(f) && r.claim(f):
			r.take(f)
		}
	}
	r.oldestFirst()
	r.changed.Broadcast()
}

// again reads more of a file that a listing has as f, if there is reason to.
func (r *reader) again(s, f *split) {
	if s.queued && s.visits == 0 && s.from == 0 {
		s.stamp = f.stamp
	}
	if s.queued || s.away || r.repeats {
		return
	}
	size, replaced := f.size, f.id.Number != s.id.Number && r.replaced(s.path, s.id)
	rested := s.pending && r.clock.Monotonic()-s.since >= max(s.rest, 2*r.watch)
	if rested {
		now, _ := r.disk.Writing(s.path)
		rested = !now
	}
	final := size == s.size
	if r.after == afterKeep {
		if !r.needsVisit(s, f.stamp, replaced, rested) {
			return
		}
		final = final && rested
	} else if final && !rested && !replaced {
		return
	}
	s.queued, s.done, s.again = true, false, true
	r.todo = append(r.todo, task{split: s, final: final})
}

// look finds new files and new lines until the reader closes.
func (r *reader) look() {
	said := ""
	for pause := r.firstPause(); clock.Sleep(r.ctx, r.clock, pause) == nil; pause = r.nextPause() {
		began := r.clock.Monotonic()
		found, err := r.list(r.ctx)
		if err == nil {
			said = ""
			if r.repeats {
				r.forgetFinished()
			}
			r.addListed(found, r.clock.Monotonic()-began)
			continue
		}
		if r.ctx.Err() != nil {
			return
		}
		if err.Error() != said {
			said = err.Error()
			r.env.Log.Warn("files source: looking for new files failed, and is tried again", "path", r.path, "error", err)
		}
		r.Say(fmt.Sprintf("looking for new files failed: %v", err))
		if isRefused(err) && clock.Sleep(r.ctx, r.clock, longerPause) != nil {
			return
		}
	}
}

// Splits returns the files owned, without those that went.
func (r *reader) Splits() (ids []string, version int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.splits, func(s *split) bool { return s.gone }) {
		r.splits = slices.DeleteFunc(r.splits, func(s *split) bool { return s.gone })
		r.ids = make([]string, len(r.splits))
		for i, s := range r.splits {
			s.at, r.ids[i] = i, s.path
		}
		r.version++
	}
	return r.ids, r.version + 1
}

// Supply implements spi.Supplier: a file that was read to its end holds time back no
// more, though it may grow, and somebody may have written half a line.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.splits {
		if r.waits(s) {
			to = append(to, spi.Waiting)
		} else {
			to = append(to, spi.Over)
		}
	}
	return to
}

// Ended reports whether all files were read and no new one is looked for. A subtask
// that got no file has nothing to read.
func (r *reader) Ended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.watch == 0 && !slices.ContainsFunc(r.splits, func(s *split) bool { return !s.done })
}

// Lag returns the bytes, not records, that are left in known files, -1 without any.
func (r *reader) Lag() (n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.splits) == 0 {
		return -1
	}
	for _, s := range r.splits {
		if !s.done {
			n += max(s.size-s.next, 1) // the text of a compressed file is longer than the file
		}
	}
	return n
}

// Close stops reading. What a checkpoint has read goes before that.
func (r *reader) Close() error {
	r.cancel()
	r.mu.Lock()
	r.closed = true
	r.changed.Broadcast()
	r.mu.Unlock()
	r.tidying.Wait()
	interrupt(r.disk)
	r.wg.Wait()
	return r.closePlace()
}

func (r *reader) closePlace() error {
	if r.claims != nil {
		r.claims.Leave()
	}
	return r.disk.Close()
}
