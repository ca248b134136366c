package driver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// The lag of a reader is the rows that it has queued, the rest of the snapshot that it is reading, and the rows of the
// commits that it has not read. A reader that keeps reaching the end of the log has no such commits, and its lag costs
// no request. For any other, Lag starts a survey of the log, which does not wait for the reading of rows.

const (
	surveyEvery   = 2 * time.Second // in addition to look_interval
	surveyTimeout = 30 * time.Second
	surveyCommits = 16  // that one survey reads; the others count as their average
	bytesPerRow   = 100 // assumed for a file without statistics

	logFolder   = "_delta_log/"
	tableSystem = "the table's store"
)

// A backlog is the commits that a reader has not yet queued completely. reader.mu guards it.
type backlog struct {
	next, end int64           // their versions, without end
	rows      map[int64]int64 // by version, where known
	queued    int64           // rows of the version next
	average   int64           // rows of the commits of the last survey

	checked   time.Duration // the monotonic time at which end was right
	surveying bool
}

// advance notes that all commits before a version are queued.
func (b *backlog) advance(version int64) {
	if version > b.next {
		b.next, b.queued = version, 0
		maps.DeleteFunc(b.rows, func(v, _ int64) bool { return v < version })
	}
}

// set notes the rows of a commit.
func (b *backlog) set(version, rows int64) {
	if b.rows == nil {
		b.rows = map[int64]int64{}
	}
	if version >= b.next {
		b.rows[version], b.end = rows, max(b.end, version+1)
	}
}

func (b *backlog) total() int64 {
	n := max(0, b.end-b.next-int64(len(b.rows))) * b.average
	for _, rows := range b.rows {
		n += rows
	}
	return n - min(b.queued, b.rows[b.next])
}

// unknown returns the versions that a survey reads, spread evenly over those whose rows are not known.
func (b *backlog) unknown() (versions []int64) {
	stride := (b.end-b.next-int64(len(b.rows)))/surveyCommits + 1
	for v, seen := b.next, int64(0); v < b.end; v++ {
		if _, known := b.rows[v]; known {
			continue
		}
		if seen%stride == 0 {
			versions = append(versions, v)
		}
		seen++
	}
	return versions
}

// firstCommit returns the first version that is read as a commit from a place on.
func (p place) firstCommit() int64 {
	if p.Initial {
		return p.Version + 1
	}
	return p.Version
}

// countQueued takes a piece out of what is left to read. r.mu is held.
func (r *reader) countQueued(p piece) {
	if p.share < 0 {
		r.backlog.advance(p.next.firstCommit())
	}
	switch {
	case p.rows == nil:
		r.left = 0
	case p.at.Initial || p.at.Static:
		r.left -= int64(p.rows.Len())
	default:
		r.backlog.queued += int64(p.rows.Len())
	}
}

// Lag returns the rows that are left to read, or -1 if nothing is known yet. The commits of a static table count only
// once their refresh is due.
func (r *reader) Lag() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := &r.backlog
	follows := r.log != nil && !r.cfg.static && (r.log.Until == nil || b.next <= *r.log.Until) && r.ctx.Err() == nil
	if follows && !r.watch.waiting && !b.surveying && r.clock.Monotonic()-b.checked >= r.cfg.every+surveyEvery {
		b.surveying = true
		r.wg.Go(r.survey)
	}
	r.reportGate() // a source that watermark alignment has paused is not polled
	lag := int64(r.held) + max(r.left, 0) + b.total()
	if lag == 0 && r.unsure {
		return -1
	}
	return lag
}

// survey brings the backlog up to date with one listing and a few commits, each of which it reads only once.
func (r *reader) survey() {
	ctx, cancel := context.WithTimeout(r.ctx, surveyTimeout)
	defer cancel()
	versions, err := r.listCommits(ctx)
	if err == nil {
		err = r.countCommits(ctx, versions)
	}
	r.env.Requests.Report(tableSystem, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backlog.checked, r.backlog.surveying = r.clock.Monotonic(), false
	r.reportGate()
}

// listCommits finds the end of the log, and returns the versions whose rows are to be counted.
func (r *reader) listCommits(ctx context.Context) ([]int64, error) {
	r.mu.Lock()
	end, until := max(r.backlog.next, r.backlog.end), r.log.Until
	r.mu.Unlock()
	end, err := r.endOfLog(ctx, end, until)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backlog.end = max(r.backlog.end, end)
	return r.backlog.unknown(), nil
}

// endOfLog returns the version after the last one to read, which is end or later. A listing costs as much as twelve
// reads, so it is only made if there is something new.
func (r *reader) endOfLog(ctx context.Context, end int64, until *int64) (int64, error) {
	store, from := r.table.Store(), fmt.Sprintf("%s%020d", logFolder, end)
	if _, err := store.Stat(ctx, from+".json"); errors.Is(err, deltalake.ErrNotFound) {
		return end, nil
	}
	for info, err := range store.List(ctx, logFolder, from) {
		if err != nil {
			return 0, err
		}
		version, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimPrefix(info.Path, logFolder), ".json"), 10, 64)
		if err != nil { // it is not a commit
			continue
		}
		if until != nil && version > *until {
			break
		}
		end = version + 1
	}
	return end, nil
}

func (r *reader) countCommits(ctx context.Context, versions []int64) error {
	var sum int64
	for i, version := range versions {
		text, err := r.table.Store().Get(ctx, fmt.Sprintf("%s%020d.json", logFolder, version))
		if err != nil {
			return err
		}
		rows, err := r.cfg.rowsOfCommit(text)
		if err != nil {
			return fmt.Errorf("version %d: %w", version, err)
		}
		sum += rows
		r.mu.Lock()
		r.backlog.set(version, rows)
		r.backlog.average = sum / int64(i+1)
		r.mu.Unlock()
	}
	return nil
}

// rowsOfCommit returns how many rows must be read for a commit. That includes the unchanged rows of rewritten files.
func (r *reading) rowsOfCommit(text []byte) (rows int64, err error) {
	added, removed := map[string]*deltalake.AddFile{}, map[string]*deltalake.AddFile{}
	for d := json.NewDecoder(bytes.NewReader(text)); d.More(); {
		var action struct{ Add, Remove deltalake.AddFile }
		if err := d.Decode(&action); err != nil {
			return 0, err
		}
		if action.Add.DataChange {
			added[action.Add.Path] = &action.Add
		} else if action.Remove.DataChange {
			removed[action.Remove.Path] = &action.Remove
		}
	}
	if r.changes == "skip" && len(removed) > 0 {
		return 0, nil
	}
	if !r.retracts() && r.changes != feed {
		clear(removed)
	}
	for path, was := range removed {
		if now := added[path]; now != nil { // only its deletion vector has changed
			change := deletedRows(now) - deletedRows(was)
			rows += max(change, -change)
			delete(added, path)
		} else {
			rows += liveRows(was)
		}
	}
	for _, f := range added {
		rows += liveRows(f)
	}
	return rows, nil
}

// liveRows returns the rows of some files that are not deleted.
func liveRows(files ...*deltalake.AddFile) (rows int64) {
	for _, f := range files {
		n, known := f.NumRecords()
		if !known {
			n = f.Size/bytesPerRow + 1
		}
		rows += max(0, n-deletedRows(f))
	}
	return rows
}

func deletedRows(f *deltalake.AddFile) int64 {
	if f.DeletionVector == nil {
		return 0
	}
	return f.DeletionVector.Cardinality
}
