package cleanup

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// endedStreams has no live job, and has forgotten all others.
type endedStreams struct{}

func (endedStreams) Live(dataflow.Pipeline) *fsm.Job { return nil }
func (endedStreams) Last(dataflow.Pipeline) *fsm.Job { return nil }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func leaderStore() Store {
	return Store{Store: objstore.NewMem(time.Now), Leads: func() error { return nil }, Lease: time.Hour}
}

// Checkpoints are deleted only after an anchor that was seen has been missing for a week without a break.
func TestCheckpointsFollowTheirAnchor(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	deleted := map[dataflow.Pipeline]bool{}
	a := Anchors{
		Jobs: endedStreams{}, Store: leaderStore(), Lake: t.TempDir(), Log: slog.New(slog.DiscardHandler),
		MayWrite: func(_ context.Context, folder string) (bool, error) { return filepath.Base(folder) != "closed", nil },
		DeleteCheckpoints: func(_ context.Context, p dataflow.Pipeline) error {
			deleted[p] = true
			return nil
		},
	}
	seen, closed, aside := filepath.Join(dir, "seen"), filepath.Join(dir, "closed"), filepath.Join(dir, "aside")
	for _, folder := range []string{seen, closed} {
		must(t, os.Mkdir(folder, 0o755))
		must(t, os.WriteFile(filepath.Join(folder, "file"), nil, 0o644))
	}
	for _, name := range []string{"seen", "unseen", "closed"} {
		must(t, a.Note(ctx, dataflow.Pipeline(name), filepath.Join(dir, name)))
	}
	expect := func(day int, pipeline dataflow.Pipeline, kept bool) {
		t.Helper()
		must(t, a.Expire(ctx, time.Date(2100, 1, day, 0, 0, 0, 0, time.UTC)))
		if deleted[pipeline] == kept {
			t.Fatalf("day %d: the checkpoints of %s are deleted: %v", day, pipeline, deleted[pipeline])
		}
	}
	must(t, os.RemoveAll(closed))
	must(t, os.Rename(seen, aside))
	expect(1, "seen", true)
	must(t, os.Rename(aside, seen))
	expect(10, "seen", true)
	must(t, os.RemoveAll(seen))
	expect(11, "seen", true)
	expect(17, "seen", true)
	expect(18, "seen", false)
	expect(30, "unseen", true)
	expect(30, "closed", true)

	const frozen = `{"folder":%q,"missing_since":"2100-01-01T00:00:00Z"}`
	must(t, objstore.PutBytes(ctx, a.Store, "cluster/anchors/unseen", fmt.Appendf(nil, frozen, aside)))
	expect(30, "unseen", false)
	if left, _ := a.Store.List(ctx, anchorsFolder, "", 0); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}
