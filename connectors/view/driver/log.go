package driver

import (
	"context"
	"errors"
	"slices"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/failpoint"
)

// The folders in which a view keeps what Delta does not know.
const (
	ownDir     = "_weir_view/"
	stagingDir = stored.StagingDir
	idsDir     = ownDir + "ids/"
	deletesDir = ownDir + "deletes/"
	inputsDir  = stored.InputsDir
	deltaLog   = "_delta_log/"
)

// A log is the Delta log of a view, or the staging log of a build.
type log struct {
	table   *deltalake.Table
	snap    *deltalake.Snapshot
	record  stored.Record // of snap; zero before the first result
	staging bool

	files   *fileIndex // of snap; nil until it is needed
	inputs  string     // of record, if they are known
	retired retirements
	upkeep  *maintenance.Log // nil before the first commit
}

// openLog opens the log in a store. It returns nil if there is none.
func (t *target) openLog(ctx context.Context, store deltalake.Store) (*log, error) {
	table, err := deltalake.Open(ctx, store, t.tableOptions())
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return newLog(table)
}

// createLog is openLog that creates an empty table if there is none.
func (t *target) createLog(ctx context.Context, store deltalake.Store) (*log, error) {
	table, err := deltalake.Create(ctx, store, t.creation())
	if err != nil {
		return nil, err
	}
	return newLog(table)
}

// newLog returns the log of a table that has just been opened or created.
func newLog(table *deltalake.Table) (*log, error) {
	l := &log{table: table}
	_, l.staging = table.Store().(delta.StagingStore)
	return l, l.moveTo(table.Latest())
}

// refresh reads the commits that were not made through l, or whose outcome was unknown.
func (l *log) refresh(ctx context.Context) error {
	snap, err := l.table.Refresh(ctx)
	if err != nil || l.snap != nil && snap.Version() == l.snap.Version() {
		return err
	}
	return l.moveTo(snap)
}

func (l *log) moveTo(snap *deltalake.Snapshot) error {
	record, err := stored.RecordOf(snap)
	if err != nil {
		return stop("%w", err)
	}
	if l.snap, l.files, l.record = snap, nil, (stored.Record{}); record != nil {
		l.record = *record
	}
	l.inputs = string(l.record.Inputs)
	l.retired.advance(l.record.Swept)
	return nil
}

// replacedBy returns the builds that the log remembers once it shows another, or the same one again.
func (l *log) replacedBy(build string) []string {
	all := append([]string{l.record.Build}, l.record.Replaced...)
	all = slices.DeleteFunc(all, func(b string) bool { return b == "" || b == build })
	return all[:min(len(all), replacedBuilds)]
}

// isAhead reports whether the rows have changed since a build last changed them at some stamp.
func (l *log) isAhead(build string, changed uint64) bool {
	return l.record.Build == build && l.record.Changed > changed || slices.Contains(l.record.Replaced, build)
}

// mayReplace refuses to start a build for a table, which may be nil, that is not a view of this job.
func (t *target) mayReplace(main *log) error {
	if main == nil {
		return nil
	}
	switch info, isView := stored.Describe(main.snap.Protocol(), main.snap.Metadata()); {
	case !isView:
		return stop("a table with this name exists and is not a materialized view: drop it, or give the view another name")
	case info.Owner != t.job():
		return stop("the job %q maintains it, and this is %q: upgrade that job, or cancel it and "+
			"remove the view with DROP TABLE, which loses its rows", info.Owner, t.job())
	}
	return nil
}

// published reports whether the view, which may be nil, shows a build. It refuses a build that cannot go on.
func (t *target) published(main *log, build string) (bool, error) {
	switch {
	case main == nil || main.record.Build != build && !slices.Contains(main.record.Replaced, build):
		return false, t.mayReplace(main)
	case main.record.Build != build:
		return false, stop("a rebuild has replaced the rows that this state belongs to: continue the job that rebuilt it, or %s", rebuild)
	case main.record.Version != main.snap.Version():
		return false, stop("another writer has committed version %d, and only this job may write the view: stop that writer, and %s", main.snap.Version(), rebuild)
	}
	return true, nil
}

// continues refuses a log, which may be nil, unless its last change of rows is the last one that the state knows.
func continues(l *log, changed uint64) error {
	switch {
	case failpoint.Off(failpoint.TxnCheck), l == nil && changed == 0, l != nil && l.record.Changed == changed:
		return nil
	case l == nil:
		return stop("no table of this name has the rows that the job has written: if the view was renamed after a "+
			"restored checkpoint, run weir apply with the old files to rename it back, and then stop the job and restore "+
			"it again; only after DROP TABLE, put the table back, or %s", rebuild)
	case l.record.Changed > changed:
		return stop("it has changes up to checkpoint %d of the job %q, which the job's state lacks: restore that checkpoint or a later one, or %s", l.record.Epoch, l.record.Job, rebuild)
	}
	return stop("it lacks changes that the job has committed, as if its folder had been replaced by an older copy: put the table back, or %s", rebuild)
}

// stagingStore returns the folder of the view with the staging log of a build.
func (t *target) stagingStore(build string) delta.StagingStore {
	return delta.StagingStore{Store: t.store, Dir: stagingDir + build + "/"}
}

// announce tells the readers of the view of the newest version of a log, which may be nil.
func (t *target) announce(ctx context.Context, l *log) {
	if l != nil {
		delta.Announce(ctx, t.env.Operator, t.location, l.table)
	}
}

// announceProgress tells the readers of the view of a checkpoint that its log has, unless that has a later one too.
func (t *target) announceProgress(ctx context.Context, l *log, cp *checkpoint) {
	later := l.record.Job == t.job() && l.record.Epoch > uint64(cp.epoch)
	if l.record.Changed == cp.after && !later {
		delta.AnnounceProgress(ctx, t.env.Operator, t.location, l.table, l.snap.Version(), cp.progress)
	}
}
