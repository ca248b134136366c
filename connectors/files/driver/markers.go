package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// idleAfter is how long a subtask without rows and with a constant watermark holds success files back. Without this
// limit, a subtask that has only quiet Kafka partitions would do so forever.
const idleAfter = time.Minute

// markers writes success files. A committer has no state in checkpoints, so each folder that awaits its success file has
// a note in the pending folder.
type markers struct {
	cfg      *sinkConfig
	env      spi.Env
	waiting  map[string]int64 // the end of each such folder's period; nil until the notes are read
	subtasks map[int]activity
	active   bool // some subtask was neither idle nor ended at the last commit

	// next is the earliest end in waiting, or nil if time alone cannot complete a folder. Any goroutine reads it.
	next atomic.Pointer[int64]
}

type activity struct{ watermark, since int64 }

func (m *markers) byClock() bool { return m.cfg.layout.clock || m.cfg.layout.endsAtCommit }

func (m *markers) notes() string {
	return filepath.Join(m.cfg.folder, pendingFolder, fmt.Sprintf("unmarked-%.8x", sha256.Sum256([]byte(pendingStem(m.env.Pipeline, m.env.Operator, 0)))))
}

// note returns the name and the content of a note. The name is the content's hash, which reveals a partial write.
func (m *markers) note(folder string, end int64) (name, content string) {
	content = strconv.FormatInt(end, 10) + " " + folder
	return fmt.Sprintf("%s/%.16x", m.notes(), sha256.Sum256([]byte(content))), content
}

func (m *markers) load() error {
	if err := errors.Join(m.cfg.disk.MkdirAll(m.notes()), m.cfg.disk.Sync(filepath.Dir(m.notes()))); err != nil {
		return err
	}
	all, err := m.cfg.disk.Find(m.notes())
	if err != nil {
		return err
	}
	waiting := map[string]int64{}
	for _, f := range all {
		content, err := readFile(m.cfg.disk, f.name)
		if err != nil {
			return err
		}
		number, folder, _ := strings.Cut(content, " ")
		end, err := strconv.ParseInt(number, 10, 64)
		name, _ := m.note(folder, end)
		if err == nil && path.Base(name) == f.info.Name() && filepath.IsLocal(folder) { // else the repeated commit rewrites it
			waiting[folder] = end
		}
	}
	m.waiting = waiting
	return nil
}

// progress returns the reports of the sink's subtasks, and the indexes at which no source has a split.
func (m *markers) progress(handles []dataflow.CommitHandle) (reports map[int]spi.Progress, noSplits map[int]bool, err error) {
	reports, noSplits = map[int]spi.Progress{}, map[int]bool{}
	for _, h := range handles {
		if h.Seq != spi.ProgressSeq {
			continue
		}
		var p spi.Progress
		if err := json.Unmarshal(h.Data, &p); err != nil {
			return nil, nil, err
		}
		if p.Operator == m.env.Operator {
			reports[h.Subtask] = p
		} else if none, seen := noSplits[h.Subtask]; none || !seen {
			noSplits[h.Subtask] = p.CaughtUp && len(p.Splits) == 0
		}
	}
	return reports, noSplits, nil
}

// completeUntil returns the time up to which all subtasks have published their periods.
func (m *markers) completeUntil(handles []dataflow.CommitHandle) (int64, error) {
	reports, noSplits, err := m.progress(handles)
	if len(reports) == 0 {
		return dataflow.MinTime, err
	}
	var active, idle []int64
	held := int64(dataflow.MaxTime)
	for subtask, p := range reports {
		state, err := readState(p.Writer)
		if err != nil {
			return 0, err
		}
		if state.Held != nil {
			held = min(held, state.Held.End-1)
		}
		if was, known := m.subtasks[subtask]; !known || was.watermark != p.Watermark {
			m.subtasks[subtask] = activity{p.Watermark, state.Now}
		}
		switch {
		case p.Ended:
		case m.byClock():
			active = append(active, state.Now)
		case state.LastRow == 0 && noSplits[subtask], state.Now-max(state.LastRow, m.subtasks[subtask].since) >= idleAfter.Microseconds():
			idle = append(idle, p.Watermark)
		default:
			active = append(active, p.Watermark)
		}
	}
	m.active = active != nil
	switch {
	case m.active:
		return min(held, m.cfg.delayed(slices.Min(active))), nil
	case idle != nil:
		return min(held, m.cfg.delayed(slices.Max(idle))), nil
	}
	return held, nil
}

// commit runs after the files of an epoch are visible. A late file renews its folder's success file.
func (m *markers) commit(ctx context.Context, files []handle, handles []dataflow.CommitHandle) error {
	until, err := m.completeUntil(handles)
	if err == nil && m.waiting == nil {
		err = m.load()
	}
	if err != nil {
		return err
	}
	changed := map[string]int64{}
	for _, h := range files {
		if _, noted := m.waiting[path.Dir(h.To)]; !noted && h.End != nil {
			changed[path.Dir(h.To)] = *h.End
		}
	}
	if m.cfg.layout.endsAtCommit {
		now := m.env.Now()
		until = max(until, m.cfg.delayed(now))
		for folder := range changed {
			changed[folder] = now
		}
	}
	for folder, end := range m.waiting {
		if end <= until {
			changed[folder] = end
		}
	}
	err = inParallel(ctx, transfers, slices.Collect(maps.Keys(changed)), func(folder string) error {
		note, content := m.note(folder, changed[folder])
		if changed[folder] > until {
			return m.replace(note, content)
		}
		if err := m.replace(filepath.Join(m.cfg.folder, folder, m.cfg.marker), ""); err != nil {
			return err
		}
		return removeIfExists(m.cfg.disk, note)
	})
	if err != nil {
		return err
	}
	maps.Copy(m.waiting, changed)
	maps.DeleteFunc(m.waiting, func(_ string, end int64) bool { return end <= until })
	var next *int64
	if m.active && len(m.waiting) > 0 {
		next = new(slices.Min(slices.Collect(maps.Values(m.waiting))))
	}
	m.next.Store(next)
	return nil
}

// due reports whether a commit may write a success file although no row has come and no watermark has moved.
// With event time, that is so until all subtasks have become idle.
func (m *markers) due() bool {
	next := m.next.Load()
	return next != nil && (!m.byClock() || *next <= m.cfg.delayed(m.env.Now()))
}

func (m *markers) replace(name, content string) error {
	d := m.cfg.disk
	if err := d.MkdirAll(filepath.Dir(name)); err != nil { // a consumer may have removed it
		return err
	}
	err := write(d, name, strings.NewReader(content))
	if errors.Is(err, fs.ErrExist) {
		err = errors.Join(d.Remove(name), write(d, name, strings.NewReader(content)))
	}
	return cmp.Or(err, d.Sync(filepath.Dir(name)))
}
