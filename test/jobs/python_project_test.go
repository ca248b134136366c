package jobs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A pythonProject is a folder with weir.yaml. DIR in its files is its path.
type pythonProject struct {
	t   testing.TB
	dir string
}

// newPythonProject writes files, which are given as pairs of a name and a text.
func newPythonProject(t testing.TB, files ...string) *pythonProject {
	p := &pythonProject{t, t.TempDir()}
	p.write("weir.yaml", "project: shop\n")
	p.write(files...)
	return p
}

// usePython names the interpreter for the rest of the process. t.Setenv would keep the tests from running in parallel.
func usePython(t testing.TB) { rig.Check(t, os.Setenv(udf.InterpreterVariable, testenv.Python(t))) }

func (p *pythonProject) path(name string) string { return filepath.Join(p.dir, name) }

func (p *pythonProject) write(files ...string) {
	for pair := range slices.Chunk(files, 2) {
		rig.WriteFile(p.t, p.path(pair[0]), strings.ReplaceAll(pair[1], "DIR", p.dir))
	}
}

func (p *pythonProject) tryRead(name string) (jobfile.Definition, error) {
	return jobfile.Read(p.t.Context(), builtin.Connectors(), p.path(name), nil, func(context.Context) (string, error) { return p.path("data/lake"), nil })
}

func (p *pythonProject) read(name string) jobfile.Definition {
	p.t.Helper()
	d, err := p.tryRead(name)
	rig.Check(p.t, err)
	return d
}

// run runs a job until its inputs end, and returns why it failed.
func (p *pythonProject) run(name string, parallelism int) (failure string) {
	p.t.Helper()
	rig.Check(p.t, jobfile.Pack(p.read(name), p.path("job.wj"), ""))
	c := cluster.Start(p.t, node.Options{Dir: p.path("data"), CheckpointInterval: 500 * time.Millisecond})
	defer c.Stop()
	id := c.Submit(node.RunRequest{
		Pack: p.path("job.wj"), Parallelism: parallelism, KeyGroups: 8, Bounded: true, Options: fsm.Options{MaxRestarts: -1},
	})
	rig.Check(p.t, c.Wait(p.t.Context(), 10*time.Millisecond, nil)) // without a time limit, for the benchmark
	if job := c.Job(id); job.Phase == fsm.Failed {
		return job.Reason
	}
	return ""
}

func (p *pythonProject) session(o sql.Options) *sql.Session {
	l, err := python.Find(p.dir)
	rig.Check(p.t, err)
	o.Lake, o.Functions, o.External.Connectors = p.path("data/lake"), l.Functions(), builtin.Connectors()
	rig.Check(p.t, os.MkdirAll(o.Lake, 0o755))
	s, err := sql.New(p.t.Context(), o)
	rig.Check(p.t, err)
	p.t.Cleanup(func() { rig.Check(p.t, s.Close()) })
	return s
}

// lines is an sql.Output with a line for each row.
type lines []string

func (*lines) Columns([]sql.Column) error { return nil }
func (*lines) End() error                 { return nil }
func (*lines) Done(string, int64) error   { return nil }

func (l *lines) Row(values []any) error {
	*l = append(*l, fmt.Sprint(values))
	return nil
}

// expect compares the rows of a script, or a part of its error if want starts with an exclamation mark.
func (p *pythonProject) expect(s *sql.Session, script, want string) {
	p.t.Helper()
	var out lines
	err := s.Run(p.t.Context(), strings.ReplaceAll(script, "DIR", p.dir), &out)
	part, fails := strings.CutPrefix(want, "!")
	if got := strings.Join(out, " "); fails != (err != nil) || fails && !strings.Contains(err.Error(), part) || !fails && got != want {
		p.t.Errorf("%s\n got %s, %v\nwant %s", script, got, err, want)
	}
}
