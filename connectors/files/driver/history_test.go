package driver

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

func canReplay(t *testing.T, env spi.Env, read []dataflow.SplitState, at time.Time) bool {
	t.Helper()
	err := Source{}.CheckRead(t.Context(), env, spec.EarlierRead{Positions: read, Micros: at.UnixMicro()})
	if !errors.As(err, new(spec.HistoryGap)) {
		check(t, err)
	}
	return err == nil
}

// Only a file that is unchanged or has grown can be replayed, whether or not its reader has noticed the change.
func TestOverwrittenFilesCannotBeReplayed(t *testing.T) {
	for _, kind := range []string{"local", "sftp"} {
		for content, want := range map[string]bool{
			"": true, "\"a\"\nappended\n": true, "x\n": false, "xyz\n": false, "longer\n": false,
		} {
			s, dir := newStage(t), land(t, "a")
			env := s.envAt(kind, dir)
			w := s.watch(env, nil)
			w.after(0)
			before := w.r.Snapshot()
			if content != "" {
				put(t, dir+"/a", content)
			}
			w.after(time.Second)
			w.after(uploaded)
			noticed := w.r.Snapshot()
			w = s.watch(env, noticed)
			w.after(time.Second)
			for i, read := range [][]dataflow.SplitState{before, noticed, w.r.Snapshot()} {
				if got := canReplay(t, env, read, time.Now().Add(time.Hour)); got != want {
					t.Errorf("%s, %q, checkpoint %d %s: got %v, want %v", kind, content, i, read[0].Position, got, want)
				}
			}
		}
	}
}

// A position of an earlier release may have no stamp. The file must then be older than the checkpoint.
func TestReplayOfAPositionWithoutAStamp(t *testing.T) {
	s, dir := newStage(t), land(t, "a", "b")
	env := s.envAt("local", dir)
	read := []dataflow.SplitState{{Split: dir + "/a", Position: []byte(`{"next":4,"size":4,"line":2,"done":true}`)}}
	written := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	check(t, os.Chtimes(dir+"/a", written, written))
	if !canReplay(t, env, read, written.Add(-time.Second)) {
		t.Error("a source that ends cannot load a replaced file")
	}
	env.Connector.Options["watch_interval"] = "1s"
	if !canReplay(t, env, read, written.Add(time.Second)) || canReplay(t, env, read, written.Add(-time.Second)) {
		t.Error("the time of the checkpoint does not decide")
	}
	check(t, os.Remove(dir+"/a"))
	if canReplay(t, env, read, written.Add(time.Second)) {
		t.Error("a file that is gone can be replayed")
	}
}
