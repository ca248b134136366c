package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/web"
)

// A savingCluster is a cluster with tokens and an audit log, to which the commands of a test go as an admin.
type savingCluster struct {
	*node.Cluster
	t      *testing.T
	keeper *token.Keeper
	api    http.Handler
	stop   func()
	deaf   atomic.Int32 // so many of the next copies and submissions are answered as if the leader had changed
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startSaving(t *testing.T, opts node.Options) *savingCluster {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	noError(t, os.WriteFile(secret, []byte("the secret of this cluster"), 0o600))
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: secret})
	noError(t, err)
	opts.CheckpointInterval = time.Hour
	c := &savingCluster{t: t}
	c.Cluster, err = node.Start(t.Context(), opts)
	noError(t, err)
	file, err := os.Create(filepath.Join(opts.Dir, "audit.log"))
	noError(t, err)
	audit, err := web.NewAudit(file.Name(), file, slog.Default())
	noError(t, err)
	c.keeper, c.api = c.Tokens(keys.Secret()), apiOf(c.Cluster, keys, filepath.Join(opts.Dir, "packs"), audit)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" && (r.URL.Path == "/jobs" || strings.HasSuffix(r.URL.Path, "/copy")) && c.deaf.Add(-1) >= 0 {
			api.Errorf(api.Unavailable, "the leader has changed").Write(w)
			return
		}
		c.api.ServeHTTP(w, r)
	}))
	c.stop = sync.OnceFunc(func() {
		server.Close()
		noError(t, errors.Join(c.Close(), file.Close()))
	})
	t.Cleanup(c.stop)
	t.Setenv("WEIR_JOB_MANAGER", server.URL)
	t.Setenv("WEIR_TOKEN", keys.Secret())
	return c
}

// ok runs a command that must succeed, and returns its output.
func (c *savingCluster) ok(args ...string) string {
	c.t.Helper()
	out, said, err := weir(c.t, args...)
	if err != nil {
		c.t.Fatalf("weir %s: %v\n%s", strings.Join(args, " "), err, said)
	}
	return strings.TrimSpace(out)
}

func (c *savingCluster) refused(want string, args ...string) {
	c.t.Helper()
	if _, _, err := weir(c.t, args...); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("weir %s: %v, want %q", strings.Join(args, " "), err, want)
	}
}

// as returns the flag with a new token of a role.
func (c *savingCluster) as(role token.Role) string {
	c.t.Helper()
	secret, err := c.keeper.Create(string(role), role, 0)
	noError(c.t, err)
	return "--token=" + secret
}

func (c *savingCluster) await(what string, done func() bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	for !done() {
		if clock.Sleep(ctx, clock.Wall(), 5*time.Millisecond) != nil {
			c.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// An idFlow passes each id of its input on once.
type idFlow struct{ file, in, out string }

func newIDFlow(t *testing.T) idFlow {
	f := idFlow{filepath.Join(t.TempDir(), "ids.yaml"), t.TempDir(), t.TempDir()}
	const text = "flow: ids\nsource: {files: {path: %q, watch: 10ms, fields: {id: long, at: timestamp}, time: at}}\n" +
		"steps: [{name: once, dedupe: {by: id, within: 1h}}, {select: [id]}]\nsink: {files: {path: %q}}\n"
	noError(t, os.WriteFile(f.file, fmt.Appendf(nil, text, f.in, f.out), 0o644))
	return f
}

// output returns the lines that are published.
func (f idFlow) output(t *testing.T) (lines []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(f.out, "[^._]*.jsonl"))
	noError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		noError(t, err)
		lines = append(lines, text...)
	}
	return lines
}

// feed adds the ids from first to last to the input. It returns the rows of the output once that has all of them:
// each subtask publishes its own files, so the last id can appear before others.
func (f idFlow) feed(c *savingCluster, first, last int) (rows int) {
	c.t.Helper()
	var b []byte
	for id := first; id <= last; id++ {
		b = fmt.Appendf(b, `{"id":%d,"at":"2026-01-01T00:00:00Z"}`+"\n", id)
	}
	next, before := filepath.Join(c.t.TempDir(), "next"), time.Now().Add(-time.Minute)
	noError(c.t, errors.Join(os.WriteFile(next, b, 0o644), os.Chtimes(next, before, before), os.Rename(next, filepath.Join(f.in, fmt.Sprint(first, ".jsonl")))))
	c.await("the job runs", func() bool { return c.Jobs.Live("ids").Phase == fsm.Running })
	c.await(fmt.Sprint("the ids up to ", last), func() bool {
		c.ok("checkpoint", "ids")
		b = f.output(c.t)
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
	f, old, dir := newIDFlow(t), t.TempDir(), t.TempDir()
	c := startSaving(t, node.Options{Dir: old})
	c.ok("run", f.file, "-d", "--max-parallelism", "16")
	f.feed(c, 1, 10)
	c.refused("not empty", "stop", "ids", "--to", f.in)
	c.refused("inside the cluster's checkpoint store", "stop", "ids", "--to", old+"/checkpoints/pipelines/x")
	c.refused("needs the role submitter", "stop", "ids", "--to", dir+"/first", c.as(token.Operator))
	c.refused("it keeps ", "savepoint", "ids", "--copy", "999", "--to", dir+"/first")
	c.deaf.Store(1)
	if got := c.ok("stop", "ids", "--to", dir+"/first", c.as(token.Submitter)); got != dir+"/first" {
		t.Fatalf("the savepoint is at %s", got)
	}
	c.stop()
	noError(t, errors.Join(os.RemoveAll(old), os.Rename(dir+"/first", dir+"/moved")))

	next := node.Options{Dir: t.TempDir()}
	c = startSaving(t, next)
	summary, err := os.ReadFile(dir + "/moved/savepoint.json")
	noError(t, err)
	noError(t, os.WriteFile(dir+"/moved/savepoint.json", bytes.Replace(summary, []byte("true"), []byte("false"), 1), 0o644))
	c.refused("--allow-lost-output", "run", f.file, "--restore", dir+"/moved")
	noError(t, os.WriteFile(dir+"/moved/savepoint.json", summary, 0o644))
	c.deaf.Store(1)
	c.ok("run", f.file, "-d", "-p", "2", "--restore", dir+"/moved")
	c.stop()
	noError(t, os.RemoveAll(dir))
	c = startSaving(t, next)
	if rows := f.feed(c, 5, 20); rows != 20 {
		t.Errorf("the output has %d rows, want 20", rows)
	}
	noError(t, c.Jobs.TidyImports(t.Context(), time.Now().Add(time.Hour)))
	if left, _ := filepath.Glob(next.Dir + "/checkpoints/imports/*/*"); len(left) > 0 {
		t.Errorf("the temporary copy stays: %v", left)
	}
}

// Where only signed code runs, a submitter cannot use the job manager's files and credentials either.
func TestSavepointFolderNeedsAdminWithSigners(t *testing.T) {
	out, _, err := weir(t, "key", "new", filepath.Join(t.TempDir(), "key"))
	noError(t, err)
	c := startSaving(t, node.Options{Dir: t.TempDir(), Signers: []string{strings.TrimSpace(out)}})
	c.refused("needs the role admin", "savepoint", "ids", "--to", t.TempDir(), c.as(token.Submitter))
}

// A savepoint goes to a bucket and comes back, as does an epoch of a store there. The keys are recorded nowhere.
func TestSavepointInS3(t *testing.T) {
	testenv.Part(t, "stores")
	bucket := "savepoints-" + strings.ToLower(rand.Text()[:12])
	folder := filepath.Join(testenv.Server(t, "s3", "WEIR_S3_DATA"), bucket)
	noError(t, os.Mkdir(folder, 0o755))
	t.Cleanup(func() { noError(t, os.RemoveAll(folder)) })
	const key = "testsecret"
	options := "?region=us-east-1&access_key=testkey&secret_key=" + key + "&endpoint=" + testenv.Server(t, "s3", "WEIR_S3_ENDPOINT")
	f, root, first, second := newIDFlow(t), "s3://"+bucket, t.TempDir(), t.TempDir()

	c := startSaving(t, node.Options{Dir: t.TempDir(), Checkpoints: root + "/store" + options})
	c.ok("run", f.file, "-d")
	f.feed(c, 1, 10)
	manifest := c.ok("stop", "ids")
	c = startSaving(t, node.Options{Dir: first})
	c.ok("run", f.file, "-d", "--restore", root+"/store/"+manifest+options)
	f.feed(c, 5, 20)
	if got := c.ok("stop", "ids", "--to", root+"/folder"+options); got != root+"/folder" {
		t.Errorf("the savepoint is at %s", got)
	}
	c = startSaving(t, node.Options{Dir: second})
	c.ok("run", f.file, "-d", "--restore", root+"/folder"+options)
	if rows := f.feed(c, 2, 30); rows != 30 {
		t.Errorf("the output has %d rows, want 30", rows)
	}
	c.refused("not empty", "savepoint", "ids", "--to", root+"/folder"+options)
	for _, dir := range []string{first, second} {
		noError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(key)) { // folders and files that are gone have nothing
				t.Errorf("%s has the secret key", path)
			}
			return nil
		}))
	}
}
