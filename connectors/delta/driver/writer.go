package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// A writer is the spi.Writer of one subtask.
type writer struct {
	env     spi.Env
	cfg     *config
	cancel  context.CancelFunc
	filer   *filer
	split   *splitter // nil: the table is not partitioned
	whole   *part     // of a table that is not partitioned
	fillers []filler
	touched []*part
	index   []int32    // 0, 1, 2, ...
	guards  []guard    // against what a row may have that the table cannot hold
	rules   *ruleCheck // nil: rows are not checked against the table's rules before they are written
	good    []int32    // of fitting
	gone    bool       // of changes it has the rows that go, not those that come
	later   bool       // it has the rows that a keyedWriter held back
	own     []int32    // of mine
	ctx     context.Context
	memory  *jobmem.Reservation // of the rows in split

	held   files       // closed, waiting for commit_interval; owned by the filer after Start
	bound  bool        // the sink has written this table; owned by the filer after Start
	enough atomic.Bool // more waiting would not make files larger
	since  int64       // processing time at which rows began to wait; 0: none do
	looked int64       // processing time of the last look at the table
	late   bool        // the next Prepare is due: rows have gone without a tail

	handedOver bool // the last Prepare gave rows to the committer
}

// writerState is what a writer keeps in the checkpoint.
type writerState struct {
	Held  []*deltalake.AddFile `json:"held,omitempty"` // hold the rows that wait for commit_interval: closed files, and tails of open ones
	Since int64                `json:"since,omitempty"`
	Table *binding             `json:"table,omitempty"`
	terms
}

// heldFiles is how many files a writer's state holds at most, or nearly.
const heldFiles = 1000

// files is a commit handle.
type files struct {
	Adds    []*deltalake.AddFile   `json:"adds"`
	Rows    int64                  `json:"rows"`
	Gone    bool                   `json:"gone,omitempty"`    // the rows are to go
	Later   bool                   `json:"later,omitempty"`   // the rows came after those of the other files
	Deleted string                 `json:"deleted,omitempty"` // the object with the keys that were deleted before the later rows
	Table   *deltalake.Fingerprint `json:"table,omitempty"`   // that the files are in; nil from older versions
	terms
}

// with returns f and more files, which were written for t.
func (f files) with(adds []*deltalake.AddFile, t terms) files {
	switch {
	case len(adds) == 0:
		return f
	case len(f.Adds) == 0:
		f.terms = t
	case f.terms != t:
		f.terms = mixedTerms
	}
	f.Adds = slices.Concat(f.Adds, adds)
	return f
}

// terms are what files were written for. Those of an older version of this program
// have no layout, which is no table's.
type terms struct {
	Rules  string `json:"rules,omitempty"`  // that the rows were checked against, as deltalake.FileSpec.Rules tells
	Layout string `json:"layout,omitempty"` // as deltalake.FileSpec.Layout tells
}

func termsOf(s *deltalake.FileSpec) terms { return terms{s.Rules(), s.Layout()} }

// mixedTerms are those of files that were written for different tables, so to speak.
var mixedTerms = terms{"mixed", "mixed"}

// OpenWriter opens or creates the table, refuses what does not fit it, and makes
// the writer of one subtask.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w, err := s.openWriter(ctx, env, restored)
	if err != nil {
		return nil, err
	}
	finish := func(inner reshapable) (spi.Writer, error) {
		if w.cfg.expansion == nil {
			return inner, nil
		}
		return newGrowingWriter(env, inner, w)
	}
	if !w.cfg.changes() && (len(w.cfg.key) == 0 || !codec.IsRow(env.Elem)) {
		return finish(w)
	}
	second, err := s.openWriter(ctx, env, nil)
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	if !w.cfg.changes() {
		return finish(newKeyedWriter(w, second))
	}
	second.gone = true
	return &changeWriter{w, second}, nil
}

func (s Sink) openWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (*writer, error) {
	bound, err := s.checkBindings(ctx, env, restored)
	if err != nil {
		return nil, err
	}
	o, err := s.open(ctx, env, true)
	if err != nil {
		return nil, err
	}
	if err := probe(ctx, o); err != nil {
		return nil, err
	}
	spec := o.snap.FileSpec()
	w := &writer{env: env, cfg: o.cfg, bound: bound, looked: env.Now()}
	bring := w.bind(o.cols, spec)
	if len(spec.PartitionFields()) > 0 {
		if w.split, err = newSplitter(o.cols, spec); err != nil {
			return nil, explain(o.cfg, err)
		}
	} else {
		w.whole = &part{values: map[string]*string{}}
	}
	if err := w.restore(restored); err != nil {
		return nil, err
	}
	if err := w.present(ctx, o.table.Store()); err != nil {
		return nil, err
	}
	w.ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	w.memory = jobmem.FromContext(ctx).Spillable()
	w.filer = newFiler(w.ctx, o, env, bring)
	return w, nil
}

// probe writes a file and drops it, to find a read-only place before the first
// epoch does.
func probe(ctx context.Context, o *opened) error {
	f, err := o.table.Store().Create(ctx, "_weir_probe-"+o.snap.Metadata().ID)
	if err == nil {
		_, err = f.Write([]byte("weir"))
		err = errors.Join(err, f.Abort())
	}
	if err != nil {
		return explain(o.cfg, err)
	}
	return nil
}

// restore takes up files that former subtasks held back.
func (w *writer) restore(restored map[int][]byte) error {
	for former, b := range restored {
		if former%w.env.Parallelism != w.env.Index || len(b) == 0 {
			continue
		}
		var st writerState
		if err := json.Unmarshal(b, &st); err != nil {
			return fmt.Errorf("%s: table %q: restored state of subtask %d is damaged: %w", who, w.cfg.path, former, err)
		}
		w.held = w.held.with(st.Held, st.terms)
		if w.since == 0 || st.Since != 0 && st.Since < w.since {
			w.since = st.Since
		}
	}
	slices.SortFunc(w.held.Adds, func(a, b *deltalake.AddFile) int { return strings.Compare(a.Path, b.Path) })
	return nil
}

// present refuses to go on from files that are gone: to commit them would break the
// table.
func (w *writer) present(ctx context.Context, store deltalake.Store) error {
	gone, err := firstMissing(ctx, store, w.held.Adds)
	if err != nil {
		return explain(w.cfg, err)
	}
	if gone != "" {
		return fmt.Errorf("%s: table %q: the restored checkpoint holds rows that wait in %s, and that file is gone (a vacuum may have removed it): restore another checkpoint", who, w.cfg.path, gone)
	}
	var bytes int64
	for _, a := range w.held.Adds {
		bytes += a.Size
	}
	w.enough.Store(bytes >= w.cfg.fileSize || len(w.held.Adds) >= heldFiles)
	return nil
}

// Start has nothing to wait for.
func (w *writer) Start(context.Context) error { return nil }

// Write copies rows into column vectors and hands full ones to the filer.
func (w *writer) Write(b spi.Batch, from int) (consumed int, err error) {
	if err := w.filer.failed(); err != nil {
		return 0, err
	}
	if w.since == 0 && from < b.Len() {
		w.since = max(1, w.env.Now())
	}
	for from < b.Len() && !w.filer.full() {
		n := min(runRows, b.Len()-from)
		if err := w.run(b, from, n); err != nil {
			return consumed, err
		}
		from += n
		consumed += n
	}
	return consumed, nil
}

// run copies n rows.
func (w *writer) run(b spi.Batch, from, n int) error {
	at, err := w.fitting(b, from, n)
	if len(at) == 0 {
		return err
	}
	rows := rowsAt{size: b.Elem().Size(), at: at}
	rows.base = unsafe.Add(b.Base(), uintptr(from)*rows.size)
	return w.add(rows)
}

// add copies rows that fit the table.
func (w *writer) add(rows rowsAt) error {
	at := rows.at
	if w.split == nil {
		return w.copy(w.whole, &rows)
	}
	if err := w.split.complete(&rows); err != nil {
		return err
	}
	touched := w.touched[:0]
	for i := range at {
		p, err := w.split.find(rows.row(i), i)
		if err != nil {
			return err
		}
		if len(p.rows) == 0 {
			touched = append(touched, p)
		}
		p.rows = append(p.rows, at[i])
	}
	w.touched = touched
	for _, p := range touched {
		if err := w.take(p, &rows); err != nil {
			return err
		}
	}
	w.fitMemory()
	return nil
}

// take lets the rows of one part wait.
func (w *writer) take(p *part, rows *rowsAt) error {
	rows.at = p.rows
	defer func() { p.rows = p.rows[:0] }()
	if p.batch != nil || len(rows.at) >= ownRows {
		err := w.copy(p, rows)
		w.split.counted(p)
		return err
	}
	if w.split.mixed == nil {
		w.split.mixed = w.filer.batch()
	}
	for i, fill := range w.fillers {
		if err := fill(w.split.mixed.Columns[i], rows); err != nil {
			return err
		}
	}
	w.split.mixed.Len += len(rows.at)
	for range rows.at {
		w.split.owners = append(w.split.owners, p)
	}
	return nil
}

// copy appends rows to the batch of a part.
func (w *writer) copy(p *part, rows *rowsAt) error {
	if p.batch == nil {
		p.batch = w.filer.batch()
	}
	large := false
	for i, fill := range w.fillers {
		v := p.batch.Columns[i]
		if err := fill(v, rows); err != nil {
			return err
		}
		large = large || len(v.Data) >= batchData
	}
	p.batch.Len += len(rows.at)
	if large || p.batch.Len >= batchRows {
		w.flush(command{part: p, tail: w.wantsTail()})
	}
	return nil
}

// wantsTail tells whether rows that go to a file now need a tail, for the file may
// outlive the epoch.
func (w *writer) wantsTail() bool {
	tail := !w.due(false)
	w.late = w.late || !tail
	return tail
}

// spill hands rows of about so many bytes to the filer, of parts with most of them.
func (w *writer) spill(bytes int64, c command) {
	parts, sizes := w.split.sort()
	mixed := w.split.mixed
	for len(parts) > 0 && bytes > 0 {
		p := parts[0]
		if len(p.rows) > 0 {
			if p.batch == nil {
				p.batch = w.filer.batch()
			}
			p.batch.Gather(mixed, p.rows)
			p.rows = nil
		}
		c.part = p
		w.flush(c)
		bytes -= sizes[0]
		parts, sizes = parts[1:], sizes[1:]
	}
	w.split.keep(parts)
	w.split.tidy()
	w.memory.Report(w.split.waiting())
}

// flush hands a part's rows to the filer as the command says.
func (w *writer) flush(c command) {
	p := c.part
	if p.batch == nil || p.batch.Len == 0 {
		return
	}
	c.batch, p.batch = p.batch, nil
	w.filer.send(c)
	if w.split != nil {
		w.split.counted(p)
	}
}

// due tells whether the next Prepare is to hand everything over. During a rebuild it always is, because rows that wait
// would be missing from the commit that replaces the table's.
func (w *writer) due(last bool) bool {
	return last || w.cfg.interval == 0 || w.cfg.stages(w.filer.table, w.env) || w.late || w.enough.Load() || w.since != 0 && w.env.Now()-w.since >= w.cfg.interval.Microseconds()
}

// Prepare makes the rows durable. With the first epoch after commit_interval, with
// the last, and when there is enough for a file, all files are closed and handed to
// the committer; until then files stay open, and the writer's state names what holds
// their rows.
func (w *writer) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	since, due := w.since, w.due(last)
	w.handedOver = due && (since != 0 || w.late)
	if w.split == nil {
		w.flush(command{part: w.whole, tail: !due, seal: due})
	} else {
		w.spill(math.MaxInt64, command{tail: !due, seal: due})
	}
	var spec *deltalake.FileSpec
	look := due && w.env.Now()-w.looked >= lookEvery.Microseconds() && w.cfg.expansion == nil // a growingWriter looks itself
	if look {
		w.looked = w.env.Now()
	}
	if due {
		w.since, w.late = 0, false
		w.enough.Store(false)
		spec = w.renewed()
	}
	w.filer.send(command{seal: due, look: look, spec: spec, answer: func(r filed, err error) {
		if err != nil {
			done(spi.Prepared{}, err)
			return
		}
		if r.rows > 0 {
			failpoint.Hit(failpoint.DeltaFilesClosed, failpoint.Int("epoch", int64(epoch)), failpoint.Int("records", r.rows))
		}
		done(w.prepared(r, due, since))
	}})
}

// renewed returns what files and partition values are made by from now on, where the
// table was found changed. No row waits.
func (w *writer) renewed() *deltalake.FileSpec {
	spec := w.filer.found()
	if spec != nil && w.split != nil && w.split.follow(spec) != nil {
		return nil // what does not fit is for the committer to say
	}
	if spec != nil {
		w.rules = newRuleCheck(w.env, w.filer.cols, spec)
	}
	return spec
}

// prepared decides between handing over and holding back; it runs on the filer.
func (w *writer) prepared(r filed, due bool, since int64) (p spi.Prepared, err error) {
	w.held = w.held.with(r.adds, r.terms)
	table, err := w.identify(len(w.held.Adds)+len(r.tails) > 0)
	if err != nil {
		return p, err
	}
	if !due {
		bytes := int64(0)
		for _, a := range w.held.Adds {
			bytes += a.Size
		}
		all := w.held.with(r.tails, r.terms)
		if bytes >= w.cfg.fileSize || len(all.Adds) >= heldFiles {
			w.enough.Store(true)
		}
		p.Writer, err = json.Marshal(writerState{Held: all.Adds, Since: since, Table: table, terms: all.terms})
		return p, err
	}
	if len(w.held.Adds) > 0 {
		for _, a := range w.held.Adds { // with what earlier epochs kept back
			n, _ := a.NumRecords()
			w.held.Rows += n
		}
		w.held.Gone, w.held.Later, w.held.Table = w.gone, w.later, &table.Seen
		var h []byte
		if h, err = json.Marshal(w.held); err != nil {
			return p, err
		}
		p.Handles = [][]byte{h}
	}
	w.held = files{}
	if table != nil {
		p.Writer, err = json.Marshal(writerState{Table: table})
	}
	return p, err
}

// NeedsCheckpoint implements spi.Idler. Rows that wait need one when commit_interval is over. After a commit, one more
// records the table's new version, by which a restore recognizes an older copy of the table.
func (w *writer) NeedsCheckpoint() bool { return w.handedOver || w.since != 0 && w.due(false) }

// Finished needs nothing: the files belong to the table.
func (w *writer) Finished(dataflow.Epoch) {}

// Close drops the files that were not prepared.
func (w *writer) Close() error {
	w.cancel()
	w.filer.stop()
	w.memory.Release()
	return nil
}
