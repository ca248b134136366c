package faults

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// previousRelease is the commit of the only release that may be in one cluster with this one.
const previousRelease = "4f757cd2"

// olderBuild returns a folder with weir and the job's pack as a commit made them.
func olderBuild(t *testing.T, commit string) string {
	t.Helper()
	dir, weir := testenv.OlderWeir(t, commit)
	bin := filepath.Dir(weir)
	job := "./test/faults/job"
	if _, err := os.Stat(filepath.Join(dir, job)); err != nil {
		job = "./internal/faults/job" // where older commits have it
	}
	if _, err := command(dir, weir, "build", "--name", pipeline, "-o", filepath.Join(bin, pipeline+".wj"), job); err != nil {
		t.Fatal(err)
	}
	return bin
}

// A cluster of an older weir becomes one of this weir, node by node, while a job of the older
// one runs: it never restarts, and every number counts once. Who is too far off is refused, and
// users see why. WEIR_UPGRADE_FROM names another commit.
func TestUpgradeNodeByNode(t *testing.T) {
	testenv.Part(t, "releases")
	testenv.Python(t)
	w := newWorld(t, 997)
	now := w.bin
	w.bin = olderBuild(t, cmp.Or(os.Getenv("WEIR_UPGRADE_FROM"), previousRelease))
	c := newCrew(w, 3)
	c.voting(3)
	w.startFeed(2000, 0)
	c.submit()
	c.progress("the start")
	w.bin = now
	for _, o := range c.managers {
		o.interrupt()
		c.startManager(o)
		c.progress("the upgrade of " + o.name)
	}
	c.until("the log may have what is new", func() bool {
		b, err := os.ReadFile(filepath.Join(w.dir, "weir.log"))
		return err == nil && strings.Contains(string(b), "every job manager knows this version")
	})
	for _, name := range workerNames {
		back := regexp.MustCompile(`(?m)^` + name + `\.\S+ +task manager +\d`) // and not drained
		if _, err := c.weir("nodes", "drain", name); err != nil {
			w.fatalf(c.managers[0].run, "%v", err)
		}
		c.workers[name].interrupt()
		c.startWorker(name)
		c.until(name+" is back", func() bool { // else the next one has nowhere to send its jobs
			out, err := c.weir("nodes")
			return err == nil && back.MatchString(out)
		})
		c.progress("the upgrade of " + name)
	}
	out, err := c.weir("info", pipeline)
	if err != nil || !strings.Contains(out, ", 0 restarts") {
		t.Errorf("the job restarted: %v\n%s", err, out)
	}

	far := w.launch([]string{"taskmanager", "--job-manager", c.managers[0].joins, "--name", "far", "--dir", t.TempDir()}, "WEIR_SPEAKS=98-99")
	<-far.Done()
	const why = `task manager "far" speaks versions 98 to 99 of weir's protocol, the job manager versions 22 to `
	if out, err := c.weir("nodes"); err != nil || far.Wait() == nil || !strings.Contains(far.Output(), why) || !strings.Contains(out, "far cannot join the cluster: "+why) {
		t.Errorf("it ended with %v: %s\nweir nodes says: %v\n%s", far.Wait(), far.Output(), err, out)
	}
	c.finish()
}

// beforeTheCluster is the last commit whose weir was one process.
const beforeTheCluster = "ca1dc2c^"

// The folder of a weir dev from before there were clusters is that of one job manager, or the first of
// three, and the job goes on from its savepoint on three task managers.
func TestFolderOfOneProcess(t *testing.T) {
	testenv.Part(t, "releases")
	testenv.Python(t)
	older := olderBuild(t, beforeTheCluster)
	for _, managers := range []int{1, 3} {
		t.Run(fmt.Sprint(managers), func(t *testing.T) {
			w := newWorld(t, 1009)
			now := w.bin
			w.bin = older
			savepoint, next := w.stopWithSavepoint()
			w.bin = now
			c := newCrew(w, managers)
			c.voting(managers)
			c.submit("--restore", savepoint)
			w.feedFrom(next, 2000, 0)
			c.progress("the restore")
			c.finish()
		})
	}
}
