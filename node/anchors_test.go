package node

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

func TestCheckpointsFollowTheirAnchor(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := Start(ctx, Options{Dir: t.TempDir(), Slots: 2, Jobs: map[string]Build{"j": endlessJob(1)}, Log: testLog(t)})
	check(err)
	defer c.Close()
	seen, aside := filepath.Join(dir, "seen"), filepath.Join(dir, "aside")
	check(os.Mkdir(seen, 0o755))
	check(os.WriteFile(filepath.Join(seen, "file"), nil, 0o644))
	for _, name := range []string{"seen", "unseen"} {
		r := RunRequest{Pack: "j", Name: name, Anchor: filepath.Join(dir, name)}
		r.Options.Lease, r.Options.RetainOnCancel = time.Hour, true
		id, err := c.Run(ctx, r)
		check(err)
		testenv.Eventually(t, "a checkpoint", func() bool {
			_, err := c.Jobs.Checkpoint(ctx, id, false)
			return err == nil
		})
		check(c.Jobs.ChangeLease(ctx, id, model.LeaseRelease))
	}
	expect := func(day int, pipeline dataflow.Pipeline, kept bool) {
		t.Helper()
		check(anchors{c}.tidy(ctx, time.Date(2100, 1, day, 0, 0, 0, 0, time.UTC)))
		left, err := c.store.List(ctx, checkpoint.EpochsDir(pipeline), "", 0)
		if err != nil || len(left) > 0 != kept {
			t.Fatalf("day %d: %s has %v, %v", day, pipeline, left, err)
		}
	}
	check(os.Rename(seen, aside))
	expect(1, "seen", true)
	check(os.Rename(aside, seen))
	expect(10, "seen", true)
	check(os.RemoveAll(seen))
	expect(11, "seen", true)
	expect(17, "seen", true)
	expect(18, "seen", false)
	expect(30, "unseen", true)

	const frozen = `{"folder":%q,"missing_since":"2100-01-01T00:00:00Z"}`
	check(objstore.PutBytes(ctx, c.store, "cluster/anchors/unseen", fmt.Appendf(nil, frozen, aside)))
	expect(30, "unseen", false)
	if left, _ := c.store.List(ctx, anchorsFolder, "", 0); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}
