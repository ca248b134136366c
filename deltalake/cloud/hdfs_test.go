package cloud

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// Writer processes race for the versions of a table on HDFS while some are killed. With a rename that overwrites, the
// same judge finds lost commits.
func TestRaceOnHDFS(t *testing.T) {
	testenv.Part(t, "stores")
	const epochs = 15
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for unsafe, kills := range map[bool]int{false: 6, true: 0} {
		ctx, folder := t.Context(), t.TempDir()
		r := newRace(testenv.Server(t, "hdfs", "WEIR_HDFS")+"/"+rand.Text(), epochs, unsafe, kills)
		s, err := Open(ctx, r.uri)
		must(err)
		_, err = deltalake.Create(ctx, s, deltalake.CreateOptions{Schema: raceSchema()})
		must(err)
		r.start(t)
		for info, err := range s.List(ctx, "", "") { // the judge reads a local folder
			must(err)
			content, err := s.Get(ctx, info.Path)
			must(err)
			must(deltalake.NewFolderStore(folder).Put(ctx, info.Path, content))
		}
		faults := strings.Join(r.judge(t, testenv.Python(t), folder, 8*epochs, !unsafe), "\n")
		t.Logf("overwriting %v: %d commits, %d kills", unsafe, len(r.mu.wins), r.mu.killed)
		if unsafe && !strings.Contains(faults, "is not in the log at version") || !unsafe && faults != "" {
			t.Errorf("overwriting %v: the judge says %q", unsafe, faults)
		}
	}
}
