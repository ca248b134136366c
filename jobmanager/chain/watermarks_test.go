package chain

import (
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

// Only a reader that follows watermarks gets reports: when they change, and again until it has them.
func TestReportsReachTimedReaders(t *testing.T) {
	b := NewBoard()
	w, r := begin(b, "writer"), begin(b, "reader")
	read(begin(b, "untimed"), 1, "a", 1, 1)
	write(w, 1, "a", 1)
	say := func(p *Pipeline, tables control.Tables) []control.Notice {
		tables.Noticed = true
		notices, _ := p.Update(second(2), control.To{Job: p.Job}, tables, false)
		return notices
	}
	has := func(reports []progress.Report) []control.Notice {
		return say(r, control.Tables{Reads: []control.TableRead{{Table: "a", Timed: true, Digest: progress.Digest(reports)}}})
	}
	checkpoint := func(epoch uint64, watermark int64) []control.Notice {
		report := &progress.Report{Version: 1}
		report.Epoch, report.Watermark, report.Lags = epoch, &watermark, map[string]int64{"ts": 0}
		return say(w, control.Tables{Writes: []control.TableWrite{{Table: "a", Version: 1, Progress: report}}})
	}
	has(nil)
	checkpoint(1, 100)
	moved := checkpoint(2, 200)
	if len(moved) != 1 || len(moved[0].Progress["a"]) != 1 || *moved[0].Progress["a"][0].Watermark != 200 {
		t.Fatalf("the notices of a new watermark: %+v", moved)
	}
	reports := moved[0].Progress["a"]
	if same, lost, arrived := checkpoint(3, 200), has(nil), has(reports); len(same)+len(arrived) > 0 || len(lost) != 1 {
		t.Errorf("the notices of the same watermark: %+v, after a loss: %+v, and without: %+v", same, lost, arrived)
	}
	if left, told := w.End(second(3))[0].Progress["a"]; !told || len(left) > 0 {
		t.Errorf("the writer's end is told: %t, with the reports %+v", told, left)
	}
}
