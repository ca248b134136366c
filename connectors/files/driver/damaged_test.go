package driver

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A file that cannot be read to its end is the only copy of its rest. It stays, also after a restore.
func TestDamagedFileIsNotDeleted(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	rested(t, filepath.Join(dir, "bad.json"), `{"d":[1]}`)
	rested(t, filepath.Join(dir, "good.json"), `[1]`)
	var state []dataflow.SplitState
	var bad []spi.Rejected
	for range 2 {
		r := s.open(s.env(0, 1, "path", dir, "after", "delete", "content", jsonArray, "bad_records", "dead-letter"), state)
		s.drain(r, -1, &bad)
		state = r.Snapshot()
		r.Completed(1, state)
		if err := r.Close(); err != nil || names(t, dir) != "bad.json" || len(bad) != 1 {
			t.Fatalf("files %q, bad records %v: %v", names(t, dir), bad, err)
		}
	}
}

func TestMistakenSinkPaths(t *testing.T) {
	for path, want := range map[string]string{"hdfs:/node/x": "two slashes", "s3:/b": "two slashes", "out/%Y-%m": "option folder"} {
		if err := testStores(nil).checkPath(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
