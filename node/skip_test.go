package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A job manager and a task manager of their own skip a record, as weir dev does.
func TestSkipInCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must(os.WriteFile(filepath.Join(s.root, "in", "a.jsonl"), []byte("{\"n\": 1}\nbad\n{\"n\": 3}\n"), 0o600))
	c := newCouncil(t, 1, map[string]Build{"f": s.job})
	defer c.close()
	_, lead := c.leader()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		done <- RunTaskManager(ctx, TaskManagerOptions{JobManager: c.all[0].Address(), Name: "a", Dir: t.TempDir(), Keys: c.keys, Jobs: c.jobs, Log: testLog(t)})
	}()
	defer func() {
		stop()
		s.must(<-done)
	}()
	_, err := lead.Run(t.Context(), RunRequest{Pack: "f", Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 20 * time.Millisecond}}})
	s.must(err)
	testenv.Eventually(t, "the bad record", func() bool { return len(lead.Jobs.Jobs()[0].Failures) > 0 })
	line := int64(2)
	skipped, err := lead.Jobs.Records().Skip(t.Context(), "f", jobmanager.SkipRequest{Source: "source", Split: "a.jsonl", Offset: &line}, "anna")
	s.must(err)
	if !skipped.Restarts {
		_, err = lead.Run(t.Context(), RunRequest{Pack: "f", Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 20 * time.Millisecond}}})
		s.must(err)
	}
	testenv.Eventually(t, "the other records", func() bool { return rowsIn(t, c.dir, "silver/numbers") == 2 })
}
