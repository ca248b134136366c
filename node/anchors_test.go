package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/testenv"
)

// A job's request leaves an anchor, and the job's real checkpoints go with it. Package cleanup tests when they do.
func TestAnchorOfAJob(t *testing.T) {
	t.Parallel()
	ctx, folder := t.Context(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := Start(ctx, Options{Dir: t.TempDir(), Slots: 2, Jobs: map[string]Build{"j": endlessJob(1)}, Log: testLog(t)})
	check(err)
	defer c.Close()
	check(os.WriteFile(filepath.Join(folder, "file"), nil, 0o644))
	r := RunRequest{Pack: "j", Anchor: folder}
	r.Options.Lease, r.Options.RetainOnCancel = time.Hour, true
	id, err := c.Run(ctx, r)
	check(err)
	testenv.Eventually(t, "a checkpoint", func() bool {
		_, err := c.Jobs.Checkpoint(ctx, id, false)
		return err == nil
	})
	check(c.Jobs.ChangeLease(ctx, id, model.LeaseRelease))
	check(os.RemoveAll(folder))
	for _, day := range []int{1, 8} {
		check(c.cleanup.Anchors.Expire(ctx, time.Date(2100, 1, day, 0, 0, 0, 0, time.UTC)))
		left, err := c.store.List(ctx, checkpoint.EpochsDir("j"), "", 0)
		if err != nil || len(left) > 0 != (day == 1) {
			t.Fatalf("day %d: the job has %v, %v", day, left, err)
		}
	}
}
