package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// This file has the faults of a storm that concern disks and the set of nodes, and the restore with which it ends.

// mountsOutside is the variable that names the mount namespace which a test has left.
const mountsOutside = "WEIR_MOUNTS_OUTSIDE"

func hasOwnMounts() bool {
	here, err := os.Readlink("/proc/self/ns/mnt")
	return err == nil && os.Getenv(mountsOutside) != "" && os.Getenv(mountsOutside) != here
}

// withOwnMounts reports whether the test may mount file systems that nobody else sees. If not, it runs the test again
// in a process that may, and the caller returns.
func withOwnMounts(t *testing.T) bool {
	t.Helper()
	if hasOwnMounts() {
		return true
	}
	here, _ := os.Readlink("/proc/self/ns/mnt") // without it, unshare fails too
	// A user namespace is the second choice, because the groups that tell processes apart for nftables are not in it.
	for _, flags := range []string{"-m", "-rm"} {
		if exec.Command("unshare", flags, "true").Run() != nil {
			continue
		}
		cmd := exec.CommandContext(t.Context(), "unshare", flags, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), mountsOutside+"="+here), t.Output(), t.Output()
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		rig.Check(t, cmd.Run())
		return false
	}
	testenv.Missing(t, "disks that fill up need a mount namespace, and unshare cannot make one")
	return false
}

const diskSize = "size=2g" // a tmpfs takes only the memory that is used

// mountDisk gives a folder a file system of its own, unless it has one.
func (c *crew) mountDisk(dir string) {
	c.w.t.Helper()
	if c.disks == nil || c.disks[dir] {
		return
	}
	c.disks[dir] = true
	rig.Check(c.w.t, errors.Join(os.MkdirAll(dir, 0o755), syscall.Mount("tmpfs", dir, "tmpfs", 0, diskSize)))
	c.w.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // it ends with the namespace in any case
}

// diskOf returns the folder of a node that has a disk of its own. The folder of the first job manager also has the
// stores, so job managers have one only for their log.
func (c *crew) diskOf(name string) string {
	for _, o := range c.managers {
		if o.name == name {
			return filepath.Join(o.dir, "raft")
		}
	}
	return filepath.Join(filepath.Dir(c.w.dir), name)
}

// fill takes all room on a disk, and all that becomes free, until free is called.
func fill(t *testing.T, dir string) (free func()) {
	t.Helper()
	// The disk is shrunk first, so that the ballast needs little memory. Its node may write meanwhile.
	testenv.Eventually(t, "the disk shrinks", func() bool {
		var fs syscall.Statfs_t
		rig.Check(t, syscall.Statfs(dir, &fs))
		size := fmt.Sprint("size=", (fs.Blocks-fs.Bfree)*uint64(fs.Bsize)+1<<20)
		return syscall.Mount("", dir, "", syscall.MS_REMOUNT, size) == nil
	})
	ballast, err := os.Create(filepath.Join(dir, "ballast"))
	rig.Check(t, err)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for page := make([]byte, 4096); ; {
			for _, err := ballast.Write(page); err == nil; {
				_, err = ballast.Write(page)
			}
			select {
			case <-stop:
				return
			case <-t.Context().Done():
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
		rig.Check(t, errors.Join(ballast.Close(), os.Remove(ballast.Name()),
			syscall.Mount("", dir, "", syscall.MS_REMOUNT, diskSize)))
	}
}

// nodes is the answer of weir nodes.
type nodes struct {
	JobManagers  []api.JobManager
	TaskManagers []api.TaskManager
}

// awaitNode waits until weir nodes lists a node in some state.
func (c *crew) awaitNode(name, what string, is func(sick string, works bool) bool) {
	c.w.t.Helper()
	c.until(name+" "+what, func() bool {
		var all nodes
		out, err := c.weir("nodes", "-o", "json")
		if err != nil || json.Unmarshal([]byte(out), &all) != nil {
			return false
		}
		return slices.ContainsFunc(all.TaskManagers, func(n api.TaskManager) bool {
			return strings.HasPrefix(n.ID, name+".") && is(n.Sick, n.Subtasks > 0)
		}) || slices.ContainsFunc(all.JobManagers, func(n api.JobManager) bool {
			isNamed := func(o *office) bool { return o.name == name && o.joins == n.Address }
			return slices.ContainsFunc(c.managers, isNamed) && is(n.Sick, n.Leads)
		})
	})
}

// busyWorker returns a task manager that runs a Go job.
func (s *storm) busyWorker() string {
	var busy []string
	s.until("a task manager has a worker", func() bool {
		busy = slices.DeleteFunc(s.taskManagers(), func(name string) bool { return s.workers[name].children() == nil })
		return len(busy) > 0
	})
	return busy[s.r.IntN(len(busy))]
}

func (s *storm) fillWorker() { s.fillDiskOf(s.busyWorker()) }

func (s *storm) fillLeader() { s.fillDiskOf(s.leader().name) }

// fillDiskOf keeps the disk of a node full until the job has gone on without that node.
func (s *storm) fillDiskOf(name string) {
	s.hit["full disks"]++
	free, since := fill(s.w.t, s.diskOf(name)), time.Now()
	s.awaitNode(name, "is sick, and has no work", func(sick string, works bool) bool {
		return strings.Contains(sick, "no space left") && !works
	})
	s.progress("the disk of " + name + " has filled up")
	s.w.t.Logf("a checkpoint without %s is complete %v after its disk filled up",
		name, time.Since(since).Round(time.Millisecond))
	free()
	// A process waits twice as long after each relapse, and a long storm has no time for that.
	if s.wasSick[s.of(name)] {
		s.of(name).Kill()
		s.again(name)
	}
	s.wasSick[s.of(name)] = true
	s.awaitNode(name, "has recovered", func(sick string, _ bool) bool { return sick == "" })
}

// removeState deletes the local state of a task manager: first under its running subtasks, and the next time while it
// is down, with all else in its folder.
func (s *storm) removeState() {
	name, running := s.busyWorker(), s.hit["removed state folders"]%2 == 0
	s.hit["removed state folders"]++
	s.w.t.Logf("the state of %s is removed; it runs: %v", name, running)
	if running {
		s.removeAll(filepath.Join(s.diskOf(name), "state"), filepath.Join(s.diskOf(name), "workers"))
		s.progress("the state is gone") // it may have been under way
		return
	}
	s.of(name).Kill()
	s.emptyFolder(s.diskOf(name))
	s.again(name)
}

func (c *crew) removeAll(paths ...string) {
	for _, path := range paths {
		c.until(path+" is gone", func() bool { return os.RemoveAll(path) == nil }) // a worker may still write there
	}
}

func (c *crew) emptyFolder(dir string) {
	all, err := filepath.Glob(filepath.Join(dir, "*"))
	rig.Check(c.w.t, err)
	c.removeAll(all...)
}

// addNode starts a further task manager. Of more than two such, the oldest is lost for good.
func (s *storm) addNode() {
	s.hit["added nodes"]++
	name := fmt.Sprint("n", s.hit["added nodes"])
	s.w.t.Logf("%s joins", name)
	s.added = append(s.added, name)
	s.startWorker(name)
	s.awaitNode(name, "has joined", func(string, bool) bool { return true })
	if len(s.added) > 2 {
		s.of(s.added[0]).Kill()
		delete(s.workers, s.added[0])
		s.added = s.added[1:]
	}
}

// submitView runs a SQL job whose view must have the same rows as the table of the Go job.
func (s *storm) submitView() (table string) {
	file, n := filepath.Join(filepath.Dir(s.w.dir), "derived.sql"), fmt.Sprintf("(id DIV %d + 1)", s.w.keys)
	rig.WriteFile(s.w.t, file, numbersTable+fmt.Sprintf("CREATE MATERIALIZED VIEW gold.derived AS "+
		"SELECT id, key, %s AS `count`, %[1]s * key + %d * (%[1]s * (%[1]s - 1) DIV 2) AS `sum` FROM numbers;",
		n, s.w.keys))
	s.retry("run", "-d", "-p", "2", "--checkpoint-interval", "1s",
		"--restart-strategy", "fixed-delay", "--restart-delay", "200ms", file)
	return filepath.Join(s.w.dir, "lake", "gold", "derived")
}

// backUp copies the checkpoint store at one moment, as a snapshot of its volume does.
func (s *storm) backUp() (backup string) {
	pids, backup := slices.Concat(s.managerPIDs(), s.workerPIDs()), filepath.Join(filepath.Dir(s.w.dir), "backup")
	defer suspend(pids...)()
	for _, pid := range pids {
		s.until("a process is frozen", func() bool { state, _ := stateOf(pid); return strings.Contains("TZ", state) })
	}
	_, err := command("", "cp", "-a", filepath.Join(s.w.dir, "checkpoints"), backup)
	rig.Check(s.w.t, err)
	return backup
}

var restoreAdvice = regexp.MustCompile(`weir (table restore \S+ --version \d+)`)

// restore loses all nodes and the checkpoint store, and recovers a new cluster from a backup that is older than the
// tables. It does what weir recover says, and nothing else.
func (s *storm) restore(backup string) {
	t := s.w.t
	signalAll(processesOf(slices.Concat(s.managerPIDs(), s.workerPIDs())), syscall.SIGKILL)
	for _, name := range s.names() {
		<-s.of(name).Done()
		s.emptyFolder(s.diskOf(name))
	}
	for _, o := range s.managers {
		s.removeAll(filepath.Join(o.dir, "packs"), filepath.Join(o.dir, "plugins"))
	}
	store := filepath.Join(s.w.dir, "checkpoints")
	s.removeAll(store)
	rig.Check(t, os.Rename(backup, store))
	for _, o := range s.managers {
		s.startManager(o)
	}
	for _, name := range s.taskManagers() {
		s.startWorker(name)
	}
	s.voting(len(s.managers))
	s.awaitWorkers()

	// The Go job also writes a topic, so it is not rebuilt. Its table can be taken back to the backup's checkpoint.
	said, err := s.weir("recover", "--store", "backup")
	t.Log("weir recover:\n" + said)
	advice := restoreAdvice.FindStringSubmatch(said)
	if err == nil || advice == nil || !regexp.MustCompile(`(?m)^derived .* is rebuilt`).MatchString(said) {
		t.Fatalf("want advice for %s, and a rebuild of the view: %v", pipeline, err)
	}
	_, err = command("", filepath.Join(s.w.bin, "weir"),
		append(strings.Fields(advice[1]), "--lake", filepath.Join(s.w.dir, "lake"))...)
	rig.Check(t, err)
	s.retry("recover", "--force", pipeline)
}

// judgeTables waits until tables have the first n numbers, and demands that outside readers find each once.
func (s *storm) judgeTables(n int64, tables ...string) {
	for _, table := range tables {
		var verdicts []verdict
		s.until("all numbers are in "+table, func() bool {
			verdicts = s.w.judgeTableAt(table, n)
			return verdicts[0].Lost+verdicts[1].Lost == 0
		})
		for _, v := range verdicts {
			if s.w.t.Log(filepath.Base(table), v); !v.clean() || v.Rows != n {
				s.w.t.Errorf("%s: %s; want %d rows, each once and right", table, v, n)
			}
		}
	}
}
