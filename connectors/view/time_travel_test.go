package view_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// twoDays is what time_travel: 2d gives the views of a project.
var twoDays = map[string]string{"delta.deletedFileRetentionDuration": "interval 48 hours"}

const readAsOfWithDeltaRS = `
import datetime, os, sys, pyarrow
from deltalake import DeltaTable, QueryBuilder
table = DeltaTable(sys.argv[1])
table.load_as_version(datetime.datetime.fromisoformat(sys.argv[2]))
rows = pyarrow.table(QueryBuilder().register("t", table).execute("SELECT k, v FROM t").read_all())
print("\n".join(sorted(f"{r['k']} {r['v']}" for r in rows.to_pylist())), end="", flush=True)
os._exit(0)
`

// copyToFolder writes the objects of the lake to a folder with their times, by which delta-rs finds a version.
func (l *lake) copyToFolder() string {
	dir := l.t.TempDir()
	for info, err := range l.store.List(l.t.Context(), "", "") {
		check(l.t, err)
		data, err := l.store.Get(l.t.Context(), info.Path)
		check(l.t, err)
		path := filepath.Join(dir, info.Path)
		check(l.t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(l.t, os.WriteFile(path, data, 0o600))
		check(l.t, os.Chtimes(path, info.Modified, info.Modified))
	}
	return dir
}

// A view changes every hour for 33 days, so that compaction, sweeps and the cleanup of the log have all run. Without
// the property, which is the negative control, yesterday's files are gone.
func TestYesterdaysVersion(t *testing.T) {
	testenv.QuickPart(t, "sql")
	for name, d := range map[string]view.Declaration{
		"appends": {Properties: twoDays}, "updates": {Properties: twoDays, Retracts: true},
		"appends by default": {}, "updates by default": {Retracts: true},
	} {
		t.Run(name, func(t *testing.T) {
			u := newLake(t).load(d, 2000)
			var then time.Time
			var want []string
			for hoursLeft := 33 * 24; hoursLeft > 0; hoursLeft-- {
				u.change(3)
				if hoursLeft == 24 {
					then = u.now().Add(30 * time.Minute)
					for _, f := range u.rows {
						want = append(want, fmt.Sprint(f.K, " ", f.V))
					}
				}
				u.idle(time.Hour)
			}
			slices.Sort(want)
			if _, err := u.store.Stat(t.Context(), "_delta_log/00000000000000000001.json"); err == nil {
				t.Error("the log has not been cleaned")
			}
			yesterday, err := u.table().AtTime(t.Context(), then)
			check(t, err)
			var got []string
			for b, failure := range yesterday.Scan(t.Context(), deltalake.ScanOptions{}) {
				if err = failure; err != nil {
					break
				}
				for i := range b.Len {
					got = append(got, fmt.Sprint(b.Columns[0].Longs[i], " ", string(b.Columns[2].Bytes(i))))
				}
			}
			slices.Sort(got)
			kept := d.Properties != nil
			if kept != (err == nil) || kept && !slices.Equal(got, want) {
				t.Errorf("Weir reads %d of %d rows: %v", len(got), len(want), err)
			}
			args := []string{"-c", readAsOfWithDeltaRS, u.copyToFolder(), then.Format(time.RFC3339)}
			out, err := exec.CommandContext(t.Context(), testenv.Python(t), args...).CombinedOutput()
			if kept != (err == nil) || kept && string(out) != strings.Join(want, "\n") {
				t.Errorf("delta-rs reads %.300s: %v", out, err)
			}
		})
	}
}

// BenchmarkStorageOfTimeTravel reports what a view stores after three days with a commit of 10 rows every 10 seconds.
func BenchmarkStorageOfTimeTravel(b *testing.B) {
	for name, d := range map[string]view.Declaration{
		"appends/2d": {Properties: twoDays}, "updates/2d": {Properties: twoDays, Retracts: true},
		"appends/1h": {}, "updates/1h": {Retracts: true},
	} {
		b.Run(name, func(b *testing.B) {
			u := newLake(b).load(d, 5000)
			var logBefore float64
			megabytes := func() (files, log float64) {
				for info, err := range u.store.List(b.Context(), "", "") {
					check(b, err)
					if strings.HasPrefix(info.Path, "_delta_log/") {
						log += float64(info.Size) / 1e6
					} else {
						files += float64(info.Size) / 1e6
					}
				}
				return files, log
			}
			for range 3 {
				_, logBefore = megabytes()
				for range day / interval {
					u.wait(interval)
					u.change(10)
					u.meter.Take()
				}
			}
			files, log := megabytes()
			b.ReportMetric(float64(u.newest().SizeBytes())/1e6, "MB-live")
			b.ReportMetric(files, "MB-files")
			b.ReportMetric(log-logBefore, "MB-log/day")
		})
	}
}
