package faults

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
)

// The clock of a process cannot be advanced. So these jobs are idle for ten leases, and then all their files are dated
// back beyond every retention. test/minicluster has jobs that are idle for a year.
const (
	longIdle = 10 * drillLease
	fileAge  = 60 * 24 * time.Hour
)

// Each kind of disaster strikes a job that has long been idle, and every number is in each sink once.
func TestDisastersAfterLongIdle(t *testing.T) {
	testenv.Part(t, "faults")
	d := newIdleDrill(t)
	copies := d.copyFolders()
	d.awaitRows("the copy")
	d.whileIdle("the start from an older copy", func() {
		before := time.Now()
		d.restoreFolders(copies, d.managers, true)
		d.awaitRecovered(before)
	})
	d.whileIdle("the loss of all disks", func() {
		d.loseDisks(false)
		d.recoverJob()
	})
	first := d.crew
	d.whileIdle("a takeover", func() { // the next rows reach both clusters
		d.crew = d.startCluster(true)
		if taken := d.recoverJob(); taken != 0 {
			d.takeovers = append(d.takeovers, taken)
		}
	})
	d.awaitDisowned(first)
	first.destroy()
	d.judgeAll()
}

// Processes are killed under a job that has long been idle, and every number is in each sink once.
func TestKillsAfterLongIdle(t *testing.T) {
	testenv.Part(t, "faults")
	d := newIdleDrill(t)
	killManager := func() {
		d.managers[0].Kill()
		d.restartManager(d.managers[0])
	}
	d.whileIdle("a pause without a kill", func() {})
	d.whileIdle("the kill of the job manager", killManager)
	d.whileIdle("the kill of all task managers", func() { d.replaceWorkers(d.crew) })
	d.judgeAll()
}

func newIdleDrill(t *testing.T) *drill {
	t.Helper()
	testenv.Python(t)
	requireSecret(t)
	d := newDrill(t, seeded(t), 1)
	d.startJob()
	d.takeSavepoint()
	return d
}

// whileIdle stops the input, strikes when the job has long been idle, and lets the input continue.
func (d *drill) whileIdle(what string, strike func()) {
	d.w.t.Helper()
	n := d.w.finishFeed(true)
	d.until("the topic has all rows before "+what, func() bool { return d.w.seen() >= n })
	d.until("the job has long been idle before "+what, func() bool {
		var job api.JobInfo
		if !d.get("/jobs/"+pipeline, &job) || len(job.Epochs) == 0 {
			return false
		}
		return job.IdleAsOf.Sub(time.UnixMicro(job.Epochs[len(job.Epochs)-1].At)) > longIdle
	})
	then := time.Now().Add(-fileAge)
	for _, folder := range []string{filepath.Join(d.w.dir, "checkpoints"), d.w.at, d.folderOf(mainOutput)} {
		d.must(filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err == nil {
				err = os.Chtimes(path, then, then)
			}
			if os.IsNotExist(err) { // it was swept meanwhile
				return nil
			}
			return err
		}))
	}
	strike()
	d.w.feedFrom(n, drillRate, 0)
	d.awaitRows(what)
}
