package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The search of an erasure reaches the folders of the leader, the followers and the task managers. A follower that is
// down is named.
func TestEveryNodeSearchesItsFolder(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const who = "ann@shop.example"
	c := newCouncilWithLease(t, 3, nil, 32*time.Second)
	defer func() { c.close() }()
	at, lead := c.leader()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		done <- RunTaskManager(ctx, TaskManagerOptions{
			JobManager: c.all[at].Address(), Name: "a", Dir: filepath.Join(c.dir, "tm"), Slots: 1, Keys: c.keys, Log: testLog(t),
		})
	}()
	defer func() { cancel(); rig.Check(t, <-done) }()
	testenv.Eventually(t, "a task manager", func() bool { return len(lead.Jobs.Nodes()) == 1 })

	plan := model.Erasure{Columns: []model.IdentityColumn{{Identity: "email"}}}
	lake := deltalake.NewFolderStore(filepath.Join(c.dir, "lake"))
	_, err := erasure.Begin(t.Context(), lake, plan, map[string][]string{"email": {who}})
	rig.Check(t, err)
	for _, folder := range []string{"jm0", "jm1", "jm2", "tm", "lake", "checkpoints"} {
		rig.Check(t, os.WriteFile(filepath.Join(c.dir, folder, "in-"+folder), []byte("to "+who), 0o600))
	}
	search := func() (seen []string) {
		roots := []string{model.LakeRoot, model.CheckpointsRoot}
		for _, o := range lead.opts.searchNode().Everything(t.Context(), model.SearchRequest{Erasure: 1}, roots, searchers(lead)) {
			if o.Err != nil {
				seen = append(seen, "no answer from "+o.Node)
			}
			for _, f := range o.Files {
				seen = append(seen, f.Path+f.Unreadable)
			}
		}
		slices.Sort(seen)
		return seen
	}
	want := []string{"in-checkpoints", "in-jm0", "in-jm1", "in-jm2", "in-lake", "in-tm"}
	if got := search(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	down := (at + 1) % 3
	want = slices.DeleteFunc(want, func(file string) bool { return file == fmt.Sprint("in-jm", down) })
	want = append(want, "no answer from the job manager "+c.all[down].Address())
	rig.Check(t, c.all[down].Close())
	c.all = slices.Delete(c.all, down, down+1)
	if got := search(); !slices.Equal(got, want) {
		t.Errorf("with a follower down: got %q, want %q", got, want)
	}
}
