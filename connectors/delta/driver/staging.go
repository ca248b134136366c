package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

const deltaLog = "_delta_log/"

// CaughtUp reports whether the commit handles of a checkpoint tell of the progress of sources, and all of these have read
// their backlog.
func CaughtUp(handles []dataflow.CommitHandle) (bool, error) {
	told := false
	for _, h := range handles {
		if h.Seq != spi.ProgressSeq {
			continue
		}
		var p spi.Progress
		if err := json.Unmarshal(h.Data, &p); err != nil {
			return false, fmt.Errorf("the input positions of checkpoint %d are damaged: %w: %w", h.Epoch, err, spi.ErrStop)
		}
		if told = true; p.Operator != h.Sink && (!p.CaughtUp || p.Partial) {
			return false, nil
		}
	}
	return told, nil
}

// WindowsOption tells a sink that replaces the rows of a table by itself what to do while it lacks windows that those
// rows have. Without the option, it waits only for the idle timeouts of its sources.
const WindowsOption = "replace_windows"

// The values of WindowsOption. Only the leader knows whether a stopped job is the cause of the missing windows, so a
// sink that follows tables awaits them until the leader waives them.
const (
	AwaitWindows = "await"
	WaiveWindows = "waive"
)

// MayReplace reports whether a sink whose sources have caught up may replace the old rows, given its WatermarkResult.
func MayReplace(c *dataflow.Connector, result string) bool {
	windows := c.Options[WindowsOption]
	return result == progress.Staged || windows == WaiveWindows || result == progress.LacksWindows && windows == ""
}

// WatermarkResult compares the watermark of a sink with that of the old rows. It returns progress.AwaitsWatermark or
// progress.LacksWindows if it is behind, and otherwise progress.Staged.
func WatermarkResult(handles []dataflow.CommitHandle, old int64) string {
	var own []spi.Progress
	settling := false
	for _, h := range handles {
		var p spi.Progress
		if h.Seq != spi.ProgressSeq || json.Unmarshal(h.Data, &p) != nil { // ReadProgress and CaughtUp report damage
			continue
		}
		if p.Operator == h.Sink {
			own = append(own, p)
		}
		settling = settling || p.Settling
	}
	now, _ := sinkWatermark(own)
	switch {
	case old == dataflow.MinTime || now != nil && *now >= old:
		return progress.Staged
	case settling:
		return progress.AwaitsWatermark
	}
	return progress.LacksWindows
}

// A StagingStore is the folder of a table, with a staging log in place of the Delta log. Both logs name data files in
// the same folder, so one commit can give the table the rows of the staging log without copying them.
type StagingStore struct {
	deltalake.Store
	Dir string // of the staging log, with a slash at its end
}

func (s StagingStore) moved(path string) string {
	if name, ok := strings.CutPrefix(path, deltaLog); ok {
		return s.Dir + name
	}
	return path
}

// Get implements deltalake.Store.
func (s StagingStore) Get(ctx context.Context, path string) ([]byte, error) {
	return s.Store.Get(ctx, s.moved(path))
}

// GetRange implements deltalake.Store.
func (s StagingStore) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	return s.Store.GetRange(ctx, s.moved(path), off, n)
}

// Stat implements deltalake.Store.
func (s StagingStore) Stat(ctx context.Context, path string) (deltalake.ObjectInfo, error) {
	info, err := s.Store.Stat(ctx, s.moved(path))
	info.Path = path
	return info, err
}

// List implements deltalake.Store.
func (s StagingStore) List(ctx context.Context, prefix, after string) iter.Seq2[deltalake.ObjectInfo, error] {
	return func(yield func(deltalake.ObjectInfo, error) bool) {
		for info, err := range s.Store.List(ctx, s.moved(prefix), s.moved(after)) {
			if name, ok := strings.CutPrefix(info.Path, s.Dir); ok {
				info.Path = deltaLog + name
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

// Put implements deltalake.Store.
func (s StagingStore) Put(ctx context.Context, path string, data []byte) error {
	return s.Store.Put(ctx, s.moved(path), data)
}

// PutIfAbsent implements deltalake.Store.
func (s StagingStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	return s.Store.PutIfAbsent(ctx, s.moved(path), data)
}

// Create implements deltalake.Store.
func (s StagingStore) Create(ctx context.Context, path string) (deltalake.ObjectWriter, error) {
	return s.Store.Create(ctx, s.moved(path))
}

// Delete implements deltalake.Store.
func (s StagingStore) Delete(ctx context.Context, path string) error {
	return s.Store.Delete(ctx, s.moved(path))
}

// DiscardLog deletes the staging log in the background, and no data file.
func (s StagingStore) DiscardLog(tasks *maintenance.Scheduler, table string) {
	run := func(ctx context.Context) (time.Duration, error) { return maintenance.Done, s.deleteLog(ctx) }
	tasks.Add(maintenance.Work{Name: "staging log deletion", Table: table, Run: run, FinishOnClose: true}).Schedule(0)
}

// deleteLog deletes the oldest files first, so that what is left has no gap.
func (s StagingStore) deleteLog(ctx context.Context) error {
	for info, err := range s.Store.List(ctx, s.Dir, "") {
		if err == nil {
			err = s.Store.Delete(ctx, info.Path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
