package jobs

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/udf"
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

func usePython(t testing.TB) { t.Setenv(udf.InterpreterVariable, testenv.Python(t)) }

func (p *pythonProject) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pythonProject) path(name string) string { return filepath.Join(p.dir, name) }

func (p *pythonProject) write(files ...string) {
	for pair := range slices.Chunk(files, 2) {
		p.must(os.MkdirAll(filepath.Dir(p.path(pair[0])), 0o755))
		p.must(os.WriteFile(p.path(pair[0]), []byte(strings.ReplaceAll(pair[1], "DIR", p.dir)), 0o644))
	}
}

func (p *pythonProject) tryRead(name string) (jobfile.Definition, error) {
	return jobfile.Read(p.t.Context(), p.path(name), nil, func(context.Context) (string, error) { return p.path("data/lake"), nil })
}

func (p *pythonProject) read(name string) jobfile.Definition {
	p.t.Helper()
	d, err := p.tryRead(name)
	p.must(err)
	return d
}

// run runs a job until its inputs end, and returns why it failed.
func (p *pythonProject) run(name string, parallelism int) (failure string) {
	p.t.Helper()
	p.must(jobfile.Pack(p.read(name), p.path("job.wj"), ""))
	c, err := node.Start(p.t.Context(), node.Options{Dir: p.path("data"), CheckpointInterval: 500 * time.Millisecond, Log: slog.New(slog.DiscardHandler)})
	p.must(err)
	defer c.Close()
	_, err = c.Run(p.t.Context(), node.RunRequest{Pack: p.path("job.wj"), Parallelism: parallelism, KeyGroups: 8, Bounded: true, Options: fsm.Options{MaxRestarts: -1}})
	p.must(err)
	err = c.Wait(p.t.Context(), 10*time.Millisecond, func(all []jobmanager.Info) {
		for _, j := range all {
			if j.Phase == fsm.Failed {
				failure = j.Reason
			}
		}
	})
	if failure == "" {
		p.must(err)
	}
	return failure
}

func (p *pythonProject) session(o sql.Options) *sql.Session {
	l, err := python.Find(p.dir)
	p.must(err)
	o.Lake, o.Functions, o.External.Connectors = p.path("data/lake"), l.Functions(), builtin.Connectors()
	p.must(os.MkdirAll(o.Lake, 0o755))
	s, err := sql.New(p.t.Context(), o)
	p.must(err)
	p.t.Cleanup(func() { p.must(s.Close()) })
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
