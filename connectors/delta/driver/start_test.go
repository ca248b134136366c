package driver

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
)

// The options of a job say where its source begins, and how much it reads between two checkpoints. Behind
// a checkpoint it goes on where it was, whenever now is.
func TestStarts(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for name, tt := range map[string]struct {
		option      delta.ReadOption
		first, step int // id of the first row, and rows before the first checkpoint
	}{
		"version": {delta.FromVersion(2), 3, 6},
		"time":    {delta.FromTime(noon.Add(90 * time.Minute)), 3, 6},
		"now":     {delta.FromNow(), 6, 3},
		"files":   {delta.MaxFiles(1), -1, 1},
		"bytes":   {delta.MaxBytes(1), -1, 1},
	} {
		s := newStage(t)
		table := s.lake(nil)
		s.add(table, items(0, 3)) // a file for each row
		s.add(table, items(3, 6))
		logs, _ := filepath.Glob(filepath.Join(s.folder, "gold/t/_delta_log/*.json")) // the pattern is good
		for version, log := range logs {
			if at := noon.Add(time.Duration(version) * time.Hour); os.Chtimes(log, at, at) != nil {
				t.Fatalf("%s cannot be dated", log)
			}
		}
		e := env[item](s, 0, 1)
		maps.Copy(e.Connector.Options, delta.Read[item]("gold/t", tt.option, delta.LookEvery(10*time.Millisecond)).Options)
		r := openReader[item](s, e, nil)
		if tt.first < 0 {
			if rows := must(stepOf[item](s, r)); rows != tt.step {
				t.Errorf("%s: a step has %d rows, want %d", name, rows, tt.step)
			}
		} else {
			at := r.Snapshot()
			s.add(table, items(6, 9))
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r = openReader[item](s, e, at)
			for _, row := range take[item](s, r, tt.step) {
				if int(row.ID) < tt.first {
					t.Errorf("%s: row %d came, want those from %d on", name, row.ID, tt.first)
				}
			}
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
