package node

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/pack"
)

// bundledDAG uploads a folder with one file, and returns a DAG whose task needs that file.
func (s *site) bundledDAG(c *Cluster, file string) schedule.DAG {
	s.t.Helper()
	dir := s.t.TempDir()
	s.must(os.WriteFile(filepath.Join(dir, file), nil, 0o600))
	listing, err := bundle.List(dir, bundle.Options{})
	s.must(err)
	b, err := listing.Pack()
	s.must(err)
	if c.Scheduler.DAGFolders().PutBundle(s.t.Context(), strings.Repeat("0", 64), bytes.NewReader(b.Archive)) == nil {
		s.t.Error("a bundle is stored under another hash")
	}
	s.must(c.Scheduler.DAGFolders().PutBundle(s.t.Context(), b.Hash, bytes.NewReader(b.Archive)))
	process := &schedule.Process{Command: []string{"/bin/sh", "-c", `test -f "$WEIR_DAG_FOLDER/$0"`, file}}
	return schedule.DAG{Name: "d", Bundle: b.Hash, Tasks: []schedule.Task{{Name: "t", Process: process}}}
}

// Garbage collection keeps the bundles of DAGs and runs, also those of a lost cluster that is yet to be recovered.
func TestBundlesAreCollectedAndRecovered(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	s.lease = time.Minute // each deletion has half of it
	old := s.start("old")
	ran, replaced, current := s.bundledDAG(old, "ran"), s.bundledDAG(old, "replaced"), s.bundledDAG(old, "current")
	s.must(old.cleanup.CollectDAGFiles(ctx, time.Now().Add(-time.Hour))) // new uploads stay
	s.must(old.Scheduler.SubmitDAG(ctx, ran, ""))
	s.trigger(old, "first")
	s.must(old.Scheduler.SubmitDAG(ctx, replaced, ""))
	s.must(old.Scheduler.SubmitDAG(ctx, current, ""))
	s.must(old.backups.Save(ctx))
	s.must(old.Close())

	c := s.start("new")
	defer c.Close()
	s.must(c.cleanup.CollectDAGFiles(ctx, time.Now().Add(time.Hour)))
	for hash, want := range map[string]bool{ran.Bundle: true, replaced.Bundle: false, current.Bundle: true} {
		if got, err := c.Scheduler.DAGFolders().HasBundle(ctx, hash); err != nil || got != want {
			t.Errorf("bundle %s is stored: %v, %v", hash, got, err)
		}
	}
	_, err := c.Recover(ctx, api.RecoveryRequest{})
	s.must(err)
	s.trigger(c, "second")
	if err := c.Scheduler.SubmitDAG(ctx, replaced, ""); err == nil || !strings.Contains(err.Error(), "upload it first") {
		t.Errorf("a DAG without its bundle: %v", err)
	}
}

func TestSignatureCoversBundle(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c, key := s.start("c"), filepath.Join(s.root, "key")
	defer c.Close()
	_, err := pack.NewKey(key)
	s.must(err)
	d := s.bundledDAG(c, "signed")
	definition, err := d.Signed()
	s.must(err)
	d.SignedBy, d.Signature, err = pack.SignDAG(key, definition)
	s.must(err)
	s.must(c.Scheduler.SubmitDAG(t.Context(), d, ""))
	d.Bundle = s.bundledDAG(c, "other").Bundle
	if err := c.Scheduler.SubmitDAG(t.Context(), d, ""); err == nil || !strings.Contains(err.Error(), "changed after it was signed") {
		t.Errorf("a signed DAG with another bundle: %v", err)
	}
}
