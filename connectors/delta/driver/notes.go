package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

// QueryPrefix, followed by digits, is the name of a job that only shows the result of a query. Such a job never resumes,
// so it leaves no note in the tables that it reads.
const QueryPrefix = "weir-follow-"

const (
	noteEvery    = time.Minute      // at most, while the reader moves
	noteAtLatest = 15 * time.Minute // after its last move

	needsNothing = math.MaxInt64 // in place of the first unread version
)

// A noteKeeper maintains the note in which a subtask tells the table's writers what they must not delete.
type noteKeeper struct {
	r           *reader
	tasks       *maintenance.Scheduler // nil: the reader leaves no note
	write, tidy *maintenance.Task
	unread      atomic.Int64
	retry       time.Duration // belongs to write

	// Of the turn.
	completed bool          // a checkpoint is
	noted     time.Duration // the monotonic time of the last checkpoint that was noted at once
	behind    bool          // a later one has moved
}

// notesFolder returns the folder with the notes of a source's subtasks.
func notesFolder(env spi.Env) string {
	return fmt.Sprintf("%s%s.%s/", maintenance.ReadersDir, env.Pipeline, env.Operator)
}

// start notes the places from which the reader begins. After a recovery, they may be older than the last note.
func (k *noteKeeper) start(ctx context.Context, r *reader) {
	digits, isQuery := strings.CutPrefix(string(r.env.Pipeline), QueryPrefix)
	if r.env.Attempt == 0 || isQuery && strings.Trim(digits, "0123456789") == "" { // previews and batch SQL have no attempt
		return
	}
	k.r, k.tasks = r, maintenance.NewScheduler(ctx, r.cfg.location, r.clock, r.env.Log)
	k.write = k.tasks.Add(maintenance.Work{Name: "reader note", Run: k.store, FinishOnClose: true})
	k.tidy = k.tasks.Add(maintenance.Work{Name: "old reader notes", Run: k.deleteStale})
	unread := int64(needsNothing)
	for _, p := range r.shares {
		unread = min(unread, k.unreadAt(p))
	}
	if r.log != nil {
		unread = min(unread, k.unreadAt(*r.log))
	}
	k.unread.Store(unread)
	if unread != needsNothing {
		k.write.RunNow(ctx) // before a checkpoint lets the former owner of these places delete its note
	}
}

// unreadAt returns the version to note for a place.
func (k *noteKeeper) unreadAt(p place) int64 {
	switch {
	case !p.Static || p.Initial:
		return p.Version
	case k.r.cfg.refresh == 0:
		return needsNothing
	}
	return p.Version + 1
}

// advance takes the places of a complete checkpoint.
func (k *noteKeeper) advance(at []dataflow.SplitState) {
	if k.tasks == nil {
		return
	}
	unread := int64(needsNothing)
	for _, st := range at {
		var p place
		if json.Unmarshal(st.Position, &p) == nil {
			unread = min(unread, k.unreadAt(p))
		}
	}
	was, now, seal := k.unread.Swap(unread), k.r.clock.Monotonic(), k.r.table.Latest().Sealed()
	moved := was != unread
	passedSeal := seal > 0 && was <= seal && seal < unread // an erasure waits for the note
	k.behind = k.behind || moved
	switch {
	case !k.completed, passedSeal, k.behind && (unread == needsNothing || now-k.noted >= noteEvery || k.r.Ended()):
		k.noted, k.behind = now, false
		k.write.Schedule(0)
	case moved:
		k.write.Schedule(noteAtLatest)
	}
	if !k.completed && k.r.env.Index == 0 {
		k.tidy.Schedule(0)
	}
	k.completed = true
}

// store writes or deletes the note. A failure is no warning, because a job may read a table that it cannot write.
func (k *noteKeeper) store(ctx context.Context) (again time.Duration, err error) {
	r, unread := k.r, k.unread.Load()
	path := fmt.Sprint(notesFolder(r.env), r.env.Index)
	if unread == needsNothing {
		err = r.table.Store().Delete(ctx, path)
	} else {
		text, _ := json.Marshal(maintenance.Note{Version: unread}) // a number cannot fail
		err = r.table.Store().Put(ctx, path, text)
	}
	if err != nil {
		r.env.Log.Debug("delta source: progress is not noted beside the table", "table", r.cfg.path.String(), "error", err)
		k.retry = min(max(noteEvery, 4*k.retry), maintenance.RenewEvery)
		return k.retry, nil
	}
	k.retry = 0
	if unread == needsNothing || r.Ended() {
		return maintenance.Done, nil
	}
	return maintenance.RenewEvery, nil
}

// deleteStale deletes the notes of subtasks that a rescale has removed, and old agreements on where to start.
func (k *noteKeeper) deleteStale(ctx context.Context) (time.Duration, error) {
	r := k.r
	err := deleteNotes(ctx, r.table.Store(), r.env, func(name string, modified time.Time) bool {
		if index, err := strconv.Atoi(name); err == nil {
			return index >= r.env.Parallelism
		}
		return r.clock.Now().Sub(modified) > maintenance.OrphanAge
	})
	if err != nil { // notes also expire
		r.env.Log.Debug("delta source: old notes were not deleted", "table", r.cfg.path.String(), "error", err)
	}
	return maintenance.Done, nil
}

func (k *noteKeeper) close() {
	if k.tasks != nil {
		k.tasks.Close()
	}
}

// deleteNotes deletes the objects in a source's folder that match.
func deleteNotes(ctx context.Context, store deltalake.Store, env spi.Env, match func(string, time.Time) bool) error {
	var paths []string
	folder := notesFolder(env)
	for info, err := range store.List(ctx, folder, "") {
		if err != nil {
			return err
		}
		name := info.Path[len(folder):]
		if !strings.Contains(name, "/") && match(name, info.Modified) { // a subfolder is another source's
			paths = append(paths, info.Path)
		}
	}
	return deltalake.DeleteAll(ctx, store, paths)
}

// Release deletes the notes of a source that cannot resume, so that the table keeps nothing for it.
func (s Source) Release(ctx context.Context, env spi.Env) error {
	cfg, err := readReading(env.Connector, env.Settings)
	if err != nil {
		return err
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return err
	}
	return deleteNotes(ctx, store, env, func(string, time.Time) bool { return true })
}

// ReadersDir is the folder of a table in which jobs note how far they have read it.
const ReadersDir = maintenance.ReadersDir
