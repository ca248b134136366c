package driver

import (
	"io/fs"
	"os"
	"slices"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/stream/spi"
)

// A sink that gets only the checkpoints it asks for publishes as early as one that gets all, and then asks for none.
func TestIdleSinkPublishesOnTime(t *testing.T) {
	const step, steps, hour = 30e6, 10, 3600e6
	type options = []filesdecl.SinkOption
	byClock := options{filesdecl.Folder("%M"), filesdecl.ClockTime(), filesdecl.RollInterval(time.Hour)}
	success := filesdecl.SuccessFile("_SUCCESS", time.Minute)
	for _, tt := range []struct {
		name, file  string
		options     options
		checkpoints int
	}{
		{"the roll interval ends", "part-*", options{filesdecl.RollInterval(3 * time.Minute)}, 1},
		{"the folder's period ends", "00/part-*", byClock, 1},
		{"the success delay ends", "00/_SUCCESS", append(options{success}, byClock...), 2},
		{"a subtask becomes idle", "00/_SUCCESS", options{filesdecl.Folder("%H"), filesdecl.TimeColumn("at"), success}, 2},
	} {
		run := func(due func(*sinkJob) bool) (missing, checkpoints int) {
			dir := t.TempDir()
			j := newSinkJob(t, filesdecl.Sink(dir, "json", tt.options...)).start(2)
			send(j, 0, visitRow{At: time.UnixMicro(0)})
			j.checkpoint(false, 2*hour, 0)
			for range steps {
				j.now += step
				if due(j) {
					j.checkpoint(false, 2*hour, 0)
					checkpoints++
				}
				if len(must(fs.Glob(os.DirFS(dir), tt.file))) == 0 {
					missing++
				}
			}
			return missing, checkpoints
		}
		always, _ := run(func(*sinkJob) bool { return true })
		never, _ := run(func(*sinkJob) bool { return false })
		asked, n := run(func(j *sinkJob) bool {
			needs := func(half any) bool { return half.(spi.Idler).NeedsCheckpoint() }
			return slices.ContainsFunc([]any{j.writers[0], j.writers[1], j.committer}, needs)
		})
		if asked != always || always >= never || n != tt.checkpoints {
			t.Errorf("%s: the file took %d steps with %d checkpoints, %d with all, and %d with none",
				tt.name, asked, n, always, never)
		}
	}
}
