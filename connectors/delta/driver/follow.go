package driver

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

const (
	aheadRows = 16 << 10 // read and not yet handed out
	pieceRows = 1024
)

// follow reads until the last version or until the reader closes.
func (r *reader) follow() {
	err := r.read()
	if r.ctx.Err() != nil || err == nil {
		return
	}
	if replaced := r.table.Latest().Fingerprint().Check(r.ctx, r.table.Store()); errors.As(replaced, new(*deltalake.ReplacedError)) {
		err = withReadCure(replaced) // whatever went missing, this is why
	} else {
		err = explainGone(err)
	}
	r.mu.Lock()
	r.failure = fmt.Errorf("%s: table %q: %w", readWho, r.cfg.path, explainFollowing(err))
	r.mu.Unlock()
	r.env.Wake()
}

// explainGone adds the cause and the cure to an error about a version or a file that the table no longer has.
func explainGone(err error) error {
	if gone, ok := errors.AsType[*deltalake.VersionError](err); ok && gone.Gone {
		return fmt.Errorf("%w: the job was away for longer than the table keeps its log (delta.logRetentionDuration), "+
			"or its start is older than that: start it from a later version, or %s", err, spec.StartFresh)
	}
	if errors.Is(err, deltalake.ErrNotFound) {
		return fmt.Errorf("%w: a file that the job has yet to read is gone, as after a VACUUM "+
			"(delta.deletedFileRetentionDuration): start it from a later version, or %s", err, spec.StartFresh)
	}
	return err
}

func (r *reader) read() error {
	r.mu.Lock() // Poll moves the places
	mine, log := maps.Clone(r.shares), r.log
	at := place{}
	if log != nil {
		at = *log
	}
	r.mu.Unlock()
	if len(mine) > 0 {
		if err := r.initial(mine); err != nil {
			return err
		}
	}
	switch {
	case log == nil:
		if err := r.reportShares(); err != nil {
			return err
		}
		return r.put(piece{share: -1, over: r.cfg.once})
	case at.Static:
		return r.static(at)
	case at.Retract:
		return r.retractions(at)
	case at.Feed:
		return r.feed(at)
	}
	return r.followLog(at, r.appended)
}

// initial reads the shares of the files that the table had at the start.
func (r *reader) initial(mine map[int]place) error {
	version, last, oldestFirst := int64(0), 0, false
	for k, p := range mine {
		version, last, oldestFirst = p.Version, k, p.OldestFirst
	}
	s, err := r.table.At(r.ctx, version)
	if err == nil {
		err = r.trackSnapshot(s)
	}
	if err != nil {
		return err
	}
	type part struct {
		share int
		at    place
	}
	var parts []part
	var unread []*deltalake.AddFile
	rows := int64(0)
	files := snapshotFiles(s, oldestFirst)
	var newest *deltalake.AddFile
	if len(files) > 0 {
		newest = slices.MaxFunc(files, byTime)
	}
	for i, f := range files {
		k := int(crc32.ChecksumIEEE([]byte(f.Path)) % shares)
		if f == newest {
			k = 0 // who reads the log holds time between commits, so it has to know how far that is
		}
		at, ok := mine[k]
		if !ok || i < at.File {
			continue
		}
		if i > at.File {
			at.File, at.Row = i, 0
		}
		parts, unread, rows = append(parts, part{k, at}), append(unread, f), rows+liveRows(f)-at.Row
	}
	r.announce(true, rows)
	from, err := r.openFiles(s, unread)
	if err != nil {
		return err
	}
	for i, p := range parts {
		if err := r.file(p.share, p.at, unread[i], from); err != nil {
			return err
		}
	}
	return r.put(piece{share: last, end: true})
}

// snapshotFiles returns the files of a first snapshot in the order in which a place counts them.
func snapshotFiles(s *deltalake.Snapshot, oldestFirst bool) []*deltalake.AddFile {
	if oldestFirst {
		return slices.SortedStableFunc(slices.Values(s.Files()), byTime)
	}
	return s.Files()
}

func byTime(a, b *deltalake.AddFile) int { return cmp.Compare(a.ModificationTime, b.ModificationTime) }

// followLog hands the commits from a place on to read, many at once while it is behind. read gets the place of the
// first, and queues that after the last.
func (r *reader) followLog(at place, read func(place, *deltalake.Commits) error) error {
	log, last := r.table.NewFollower(at.Version), int64(deltalake.EndOfLog)
	if at.Until != nil {
		last = *at.Until
	}
	for to := last; at.Version <= last; {
		c, err := log.Read(r.ctx, to)
		if err == nil && c.End > c.First {
			err = read(at, c)
			at = at.then(c.End)
		}
		if err != nil {
			return err
		}
		if !c.Newest && at.Version <= to || at.Version > last {
			continue
		}
		r.announce(false, 0)
		newest, err := r.wait(at.Version - 1)
		if err != nil {
			return err
		}
		to = last
		if newest >= at.Version && r.watch.Announced(newest) { // no request has to find the end of the log
			to = min(newest, last)
		}
	}
	return r.put(piece{share: -1, next: at, over: true})
}

// appended reads what some commits add, from a place in the first on.
func (r *reader) appended(at place, c *deltalake.Commits) error {
	added, refusal := r.addedFiles(c)
	if len(added) == 0 {
		return refusal
	}
	added[0] = added[0][min(at.File, len(added[0])):]
	s := r.table.Latest()
	if err := r.checkColumns(s); err != nil {
		return err
	}
	shared := func(files []*deltalake.AddFile) bool { return len(r.newRows) == 0 && r.sharesFiles(s, files) }
	if at.begun() { // an earlier version of the query had a limit
		shared = func([]*deltalake.AddFile) bool { return false }
	}
	from, err := r.openFiles(s, slices.Concat(slices.DeleteFunc(slices.Clone(added), shared)...))
	if err != nil {
		return err
	}
	for _, files := range added {
		if err := r.trackCommit(c, at.Version); err != nil {
			return err
		}
		r.mu.Lock()
		r.backlog.set(at.Version, max(0, liveRows(files...)-at.Row))
		r.mu.Unlock()
		if len(files) > 0 {
			r.announce(true, 0)
		}
		if shared(files) {
			err = r.putTasks(at, s, files)
		} else {
			err = r.files(at, files, from)
		}
		if err != nil {
			return err
		}
		at = at.then(at.Version + 1)
		if err := r.put(piece{share: -1, next: at, end: len(files) > 0}); err != nil {
			return err
		}
	}
	return refusal
}

// added returns the files that a reader of appends reads of a commit. Its only error is a *deltalake.ChangedRowsError.
func (r *reading) added(c *deltalake.Commits, version int64) ([]*deltalake.AddFile, error) {
	files, _ := c.Added(version, deltalake.AppendsOnly) // that refuses nothing
	switch {
	case r.changes == "added":
		return files, nil
	case r.changes == "skip", r.changes == "skip_deletes" && len(files) == 0:
		return c.Added(version, deltalake.SkipChanges)
	}
	return c.Added(version, deltalake.RefuseChanges)
}

// addedFiles returns the files to read of each commit, up to one that it refuses.
func (r *reader) addedFiles(c *deltalake.Commits) (added [][]*deltalake.AddFile, refusal error) {
	r.newRows = map[*deltalake.AddFile]rowSet{}
	for version := c.First; version < c.End; version++ {
		files, err := r.cfg.added(c, version)
		if err != nil && r.cfg.newRowsBy != nil {
			if files, err = r.findNewRows(c, version); err != nil {
				return added, err
			}
		}
		if err != nil && spec.HasHook(r.env, spi.MicroBatchHook) {
			return added, fmt.Errorf("version %d updates or deletes rows, and the stream reads only appends: "+
				"set the option skipChangeCommits (in SQL, changes = skip), or read the change feed: %w", version, spi.ErrStop)
		} else if err != nil && r.cfg.follow != "" {
			return added, fmt.Errorf("version %d updates or deletes rows, and the query reads only appends: "+
				"read the table without STREAM and without a watermark to follow all changes, "+
				"skip such commits with the hint /*+ OPTIONS('changes' = 'skip') */, "+
				"or start the job with weir run --fresh to read its current rows%s: %w", version, spec.FreshLoses, spi.ErrStop)
		} else if err != nil {
			return added, fmt.Errorf("version %d changes or removes rows, and this source reads appends only: %s", version,
				option.Advice(r.env.Elem, "set changes: skip to skip such commits, changes: added to read the rows that they add, "+
					"or changes: feed to read the change data feed", "use delta.SkipChanges(), delta.AddedOnly() or delta.Changes()"))
		}
		added = append(added, files)
	}
	return added, nil
}

// openFiles returns a reader of the source's columns in some files, or nil if there are none.
func (r *reader) openFiles(s *deltalake.Snapshot, files []*deltalake.AddFile) (*deltalake.FileReader, error) {
	if len(files) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(r.cfg.columns, func(name string) bool { return s.Schema().Index(name) < 0 }) {
		s = r.table.Latest() // the query was upgraded within its first snapshot, and reads a newer column
	}
	return s.NewFileReader(files, deltalake.ScanOptions{Columns: r.columns(s)})
}

// files reads the next files of from for the log's split. at is in the first.
func (r *reader) files(at place, files []*deltalake.AddFile, from *deltalake.FileReader) error {
	for _, f := range files {
		if err := r.file(-1, at, f, from); err != nil {
			return err
		}
		at.File, at.Row = at.File+1, 0
	}
	return nil
}

// file reads the rows of f, which is the next file of from, from at.Row on.
func (r *reader) file(share int, at place, f *deltalake.AddFile, from *deltalake.FileReader) error {
	rows := r.from(share, at, f.ModificationTime*1000)
	rows.of, rows.only = &weight{1, f.Size}, r.newRows[f]
	return from.Next(r.ctx, rows.put)
}

// from returns what queues rows of a place on, given all of its file or version.
func (r *reader) from(share int, at place, micros int64) *run {
	skip := at.Row
	at.Row = 0
	return &run{reader: r, share: share, at: at, skip: skip, micros: micros}
}

// A run queues the rows of one data file, or of the change feed of one version.
type run struct {
	*reader
	share  int
	at     place
	skip   int64 // rows that were handed out before
	micros int64 // their time, unless the job takes one of the rows
	of     *weight
	only   rowSet // the rows to queue; nil: all
	gone   bool   // they are rows that go, of a static table or for a query
}

func (f *run) put(b *deltalake.Batch) error {
	if f.schema != b.Schema && f.json == nil {
		if err := f.plan(b.Schema); err != nil {
			return err
		}
	}
	for from := 0; from < b.Len; {
		if f.skip > 0 {
			n := min(f.skip, int64(b.Len-from))
			f.skip, f.at.Row, from = f.skip-n, f.at.Row+n, from+int(n)
			continue
		}
		n := min(pieceRows, b.Len-from)
		if f.only != nil {
			n = f.only.run(f.at.Row, n)
			if !f.only.has(f.at.Row) {
				f.skip = int64(n)
				continue
			}
		}
		var rows spi.Batch
		var err error
		if f.json != nil {
			rows, err = f.objects(b, from, n, f.at, f.gone)
		} else {
			rows, err = f.rows(b, from, n)
		}
		if err != nil {
			return err
		}
		times := rows.Head().Times
		for i := range times {
			times[i] = f.micros
		}
		if f.at.Static {
			f.revise(rows)
		}
		next := f.at
		next.Row += int64(n)
		if err := f.reader.put(piece{share: f.share, rows: rows, of: f.of, at: f.at, next: next}); err != nil {
			return err
		}
		f.at, from = next, from+n
	}
	return nil
}

// announce tells before the rows of a commit come that there are some, or none for now. rows are those of a snapshot.
func (r *reader) announce(any bool, rows int64) {
	r.mu.Lock()
	if any {
		r.coming, r.left = r.coming+1, rows
	} else {
		r.backlog.checked = r.clock.Monotonic()
		r.env.Requests.Report(tableSystem, nil)
	}
	r.unsure, r.newest = false, !any
	r.mu.Unlock()
	r.env.Wake()
}

// put queues a piece when there is room for it.
func (r *reader) put(p piece) error {
	r.mu.Lock()
	for max(r.held, len(r.queue)) >= aheadRows && r.ctx.Err() == nil {
		r.changed.Wait()
	}
	if err := r.ctx.Err(); err != nil {
		r.mu.Unlock()
		return err
	}
	r.countQueued(p)
	p.upstream = r.tracker.queued
	if p.rows != nil {
		r.held += p.rows.Len()
	}
	r.queue = append(r.queue, p)
	r.mu.Unlock()
	r.env.Wake()
	return nil
}

// columns names those of the table that the rows have.
func (r *reader) columns(s *deltalake.Snapshot) []string {
	if r.cfg.columns != nil {
		return r.cfg.columns
	}
	names := []string{}
	if r.json != nil {
		for _, f := range s.Schema().Fields {
			names = append(names, f.Name)
		}
	}
	for i := range r.cols {
		if k := s.Schema().Index(r.cols[i].Name); k >= 0 {
			names = append(names, s.Schema().Fields[k].Name)
		}
	}
	return names
}

// plan prepares to load rows from batches of a schema.
func (r *reader) plan(s *deltalake.Schema) error {
	if bad := unread(r.cols, s.Fields, ""); len(bad) > 0 {
		return fmt.Errorf("rows of %v do not fit it any more: %s", r.env.Elem, strings.Join(bad, "; "))
	}
	r.load, r.vector = loaders(r.cols, s.Fields)
	r.schema = s
	return nil
}

// newBatch returns an empty batch for n rows.
func (r *reader) newBatch(n int) spi.Batch {
	if b, ok := r.spare.Get().(spi.Batch); ok {
		return b
	}
	return r.gen.NewBatch(n)
}

// rows makes rows of n of a batch.
func (r *reader) rows(b *deltalake.Batch, from, n int) (spi.Batch, error) {
	out := r.newBatch(n)
	base, size := out.Extend(n), out.Elem().Size()
	for k, load := range r.load {
		v := b.Columns[r.vector[k]]
		for i := range n {
			if err := load(v, from+i, unsafe.Add(base, uintptr(i)*size+r.offset), &r.arena); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}
