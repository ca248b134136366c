package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// changeLeaderOnce answers the next copy or submission as if the leader had changed.
func (r *cliRig) changeLeaderOnce() {
	var changed atomic.Bool
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		isSlow := req.Method == "POST" && (req.URL.Path == "/jobs" || strings.HasSuffix(req.URL.Path, "/copy"))
		if !isSlow || changed.Swap(true) {
			return false
		}
		api.Errorf(api.Unavailable, "the leader has changed").Write(w)
		return true
	})
}

// An idFlow passes each id of its input on once.
type idFlow struct{ file, in, out string }

func newIDFlow(t *testing.T) idFlow {
	f := idFlow{filepath.Join(t.TempDir(), "ids.yaml"), t.TempDir(), t.TempDir()}
	const text = "flow: ids\nsource: {files: {path: %q, watch: 10ms, fields: {id: long, at: timestamp}, time: at}}\n" +
		"steps: [{name: once, dedupe: {by: id, within: 1h}}, {select: [id]}]\nsink: {files: {path: %q}}\n"
	rig.Check(t, os.WriteFile(f.file, fmt.Appendf(nil, text, f.in, f.out), 0o644))
	return f
}

// output returns the lines that are published.
func (f idFlow) output(t *testing.T) (lines []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(f.out, "[^._]*.jsonl"))
	rig.Check(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		rig.Check(t, err)
		lines = append(lines, text...)
	}
	return lines
}

// feed adds the ids from first to last to the input. It returns the rows of the output once that has all of them:
// each subtask publishes its own files, so the last id can appear before others.
func (f idFlow) feed(c *cliRig, first, last int) (rows int) {
	c.Helper()
	var b []byte
	for id := first; id <= last; id++ {
		b = fmt.Appendf(b, `{"id":%d,"at":"2026-01-01T00:00:00Z"}`+"\n", id)
	}
	next, before := filepath.Join(c.TempDir(), "next"), time.Now().Add(-time.Minute)
	c.must(errors.Join(os.WriteFile(next, b, 0o644), os.Chtimes(next, before, before), os.Rename(next, filepath.Join(f.in, fmt.Sprint(first, ".jsonl")))))
	c.eventually("the job runs", func() bool { return c.Jobs.Live("ids").Phase == fsm.Running })
	c.eventually(fmt.Sprint("the ids up to ", last), func() bool {
		c.ok("checkpoint", "ids")
		b = f.output(c.T)
		for id := first; id <= last; id++ {
			if !bytes.Contains(b, fmt.Appendf(nil, ":%d}", id)) {
				return false
			}
		}
		return true
	})
	return bytes.Count(b, []byte("\n"))
}

// A job moves to another cluster by a folder that was moved, when its own store is gone. It needs neither the folder
// nor the same leader once it is accepted.
func TestSavepointFolder(t *testing.T) {
	t.Parallel()
	f, old, dir := newIDFlow(t), t.TempDir(), t.TempDir()
	c := startGuarded(t, node.Options{Dir: old})
	c.ok("run", f.file, "-d", "--max-parallelism", "16")
	f.feed(c, 1, 10)
	c.refuses("not empty", "stop", "ids", "--to", f.in)
	c.refuses("inside the cluster's checkpoint store", "stop", "ids", "--to", old+"/checkpoints/pipelines/x")
	c.refuses("needs the role submitter", "stop", "ids", "--to", dir+"/first", c.as(token.Operator))
	c.refuses("it keeps ", "savepoint", "ids", "--copy", "999", "--to", dir+"/first")
	c.changeLeaderOnce()
	if got := c.ok("stop", "ids", "--to", dir+"/first", c.as(token.Submitter)); got != dir+"/first" {
		t.Fatalf("the savepoint is at %s", got)
	}
	c.stop()
	rig.Check(t, errors.Join(os.RemoveAll(old), os.Rename(dir+"/first", dir+"/moved")))

	next := node.Options{Dir: t.TempDir()}
	c = startGuarded(t, next)
	summary, err := os.ReadFile(dir + "/moved/savepoint.json")
	rig.Check(t, err)
	rig.Check(t, os.WriteFile(dir+"/moved/savepoint.json", bytes.Replace(summary, []byte("true"), []byte("false"), 1), 0o644))
	c.refuses("--allow-lost-output", "run", f.file, "--restore", dir+"/moved")
	rig.Check(t, os.WriteFile(dir+"/moved/savepoint.json", summary, 0o644))
	c.changeLeaderOnce()
	c.ok("run", f.file, "-d", "-p", "2", "--restore", dir+"/moved")
	c.stop()
	rig.Check(t, os.RemoveAll(dir))
	c = startGuarded(t, next)
	if rows := f.feed(c, 5, 20); rows != 20 {
		t.Errorf("the output has %d rows, want 20", rows)
	}
	rig.Check(t, c.Jobs.TidyImports(t.Context(), time.Now().Add(time.Hour)))
	if left, _ := filepath.Glob(next.Dir + "/checkpoints/imports/*/*"); len(left) > 0 {
		t.Errorf("the temporary copy stays: %v", left)
	}
}

// Where only signed code runs, a submitter cannot use the job manager's files and credentials either.
func TestSavepointFolderNeedsAdminWithSigners(t *testing.T) {
	t.Parallel()
	out, _, err := weir(t, "key", "new", filepath.Join(t.TempDir(), "key"))
	rig.Check(t, err)
	c := startGuarded(t, node.Options{Signers: []string{strings.TrimSpace(out)}})
	c.refuses("needs the role admin", "savepoint", "ids", "--to", t.TempDir(), c.as(token.Submitter))
}

// A savepoint goes to a bucket and comes back, as does an epoch of a store there. The keys are recorded nowhere.
func TestSavepointInS3(t *testing.T) {
	testenv.QuickPart(t, "stores")
	bucket := "savepoints-" + strings.ToLower(rand.Text()[:12])
	folder := filepath.Join(testenv.Server(t, "s3", "WEIR_S3_DATA"), bucket)
	rig.Check(t, os.Mkdir(folder, 0o755))
	t.Cleanup(func() { rig.Check(t, os.RemoveAll(folder)) })
	const key = "testsecret"
	options := "?region=us-east-1&access_key=testkey&secret_key=" + key + "&endpoint=" + testenv.Server(t, "s3", "WEIR_S3_ENDPOINT")
	f, root, first, second := newIDFlow(t), "s3://"+bucket, t.TempDir(), t.TempDir()

	c := startGuarded(t, node.Options{Checkpoints: root + "/store" + options})
	c.ok("run", f.file, "-d")
	f.feed(c, 1, 10)
	manifest := c.ok("stop", "ids")
	c = startGuarded(t, node.Options{Dir: first})
	c.ok("run", f.file, "-d", "--restore", root+"/store/"+manifest+options)
	f.feed(c, 5, 20)
	if got := c.ok("stop", "ids", "--to", root+"/folder"+options); got != root+"/folder" {
		t.Errorf("the savepoint is at %s", got)
	}
	c = startGuarded(t, node.Options{Dir: second})
	c.ok("run", f.file, "-d", "--restore", root+"/folder"+options)
	if rows := f.feed(c, 2, 30); rows != 30 {
		t.Errorf("the output has %d rows, want 30", rows)
	}
	c.refuses("not empty", "savepoint", "ids", "--to", root+"/folder"+options)
	for _, dir := range []string{first, second} {
		rig.Check(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(key)) { // folders and files that are gone have nothing
				t.Errorf("%s has the secret key", path)
			}
			return nil
		}))
	}
}
