package jobs

import (
	"archive/zip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// An earlier version stopped a job with each kind of join, ORDER BY, OVER and a pattern in the middle of its input
// (testdata/released/record.sh). The job goes on from that savepoint, at another parallelism, and ends with the results
// that this earlier version gave without a stop.
func TestReleasedJoinsAndOrdersResume(t *testing.T) {
	if _, err := os.Stat("/proc/self/cwd"); err != nil { // the savepoint names its files by this path
		testenv.NotApplicable(t, "%v", err)
	}
	for _, layout := range []string{"buffers", "trees"} {
		t.Run(layout, func(t *testing.T) { resumeRecorded(t, "testdata/released/"+layout+".zip") })
	}
}

func resumeRecorded(t *testing.T, archive string) {
	text, err := os.ReadFile("testdata/released/resumed.sql")
	rig.Check(t, err)
	recorded, err := zip.OpenReader(archive)
	rig.Check(t, err)
	defer recorded.Close()
	b := &bench{t: t, dir: t.TempDir()}
	rig.Check(t, os.CopyFS(b.dir, recorded))
	t.Chdir(b.dir)
	rig.Check(t, os.CopyFS(".", os.DirFS("before")))

	job, err := sqljob.Compile(t.Context(), "resumed.sql", text, sqljob.Options{Connectors: builtin.Connectors()})
	rig.Check(t, err)
	pack := filepath.Join(b.dir, "resumed.wj")
	rig.Check(t, jobfile.Pack(job, pack, ""))
	savepoint := filepath.Join(b.dir, "pipelines/resumed/epochs/00000000000000000002")
	c := cluster.Start(t, node.Options{Dir: t.TempDir()})
	c.RunToEnd(node.RunRequest{Pack: pack, Restore: savepoint, Bounded: true, KeyGroups: 4, Parallelism: 2})

	same(t, b.remaining("results"), b.remaining("whole/results")...)
	if got, want := b.lines("sorted"), b.lines("whole/sorted"); len(want) != 700 || !slices.Equal(got, want) {
		t.Errorf("ORDER BY gives\n%q\nwant\n%q", got, want)
	}
}
