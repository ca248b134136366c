package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/test/rig"
)

// A folder is where a user runs the commands for a project.
type folder struct{ rig.Folder }

func newFolder(t testing.TB) folder {
	f := rig.NewFolder(t)
	for _, pair := range os.Environ() {
		if strings.HasPrefix(pair, "WEIR_PYTHON_") {
			f.Env = append(f.Env, pair)
		}
	}
	return folder{f}
}

// below returns a subfolder.
func (f folder) below(name string) folder {
	f.Dir = f.Path(name)
	return f
}

// steps returns those of the plan for prod, each as its action and its name, with a ! if it needs consent.
func (f folder) steps(more ...string) string {
	f.Helper()
	var plan project.Plan
	if err := json.Unmarshal([]byte(f.Apply(append([]string{"--env", "prod", "-o", "json"}, more...)...)), &plan); err != nil {
		f.Fatal(err)
	}
	var all []string
	for _, s := range plan.Steps {
		all = append(all, fmt.Sprint(s.Action, " ", s.Name, strings.Repeat("!", min(len(s.Loses), 1))))
	}
	return strings.Join(all, ", ")
}

// applies checks the plan, applies it, and checks that nothing is left.
func (f folder) applies(want string) {
	f.Helper()
	if got := f.steps("--dry-run"); got != want {
		f.Fatalf("the plan is %q, want %q", got, want)
	}
	if strings.Contains(want, "!") {
		f.Refuses("nothing was changed", "apply", "--env", "prod")
	}
	if got := f.steps("--yes"); got != want {
		f.Fatalf("after a dry run, the plan is %q, want %q", got, want)
	}
	if got := f.steps(); got != "" {
		f.Fatalf("after %q, the plan is %q", want, got)
	}
}

// answers repeats a query until it has a result. The jobs give no other sign that they have read everything.
func (f folder) answers(want, query string, more ...string) {
	f.Helper()
	testenv.Within(f, testenv.Patience, "the result of "+query, func() error {
		out, err := f.Try("", append([]string{"sql", query, "-o", "csv"}, more...)...)
		_, rows, _ := strings.Cut(out, "\n")
		if strings.Join(strings.Fields(rows), " ") != want {
			return errors.Join(fmt.Errorf("got %q, want %s", rows, want), err)
		}
		return nil
	})
}

// dev starts weir dev. It is interrupted at the end of the test, so that it stops its own servers first.
func (f folder) dev(args ...string) *rig.Process {
	args = append([]string{"dev", "--listen", "127.0.0.1:0", "--broker-listen", "127.0.0.1:0"}, args...)
	p := rig.Start(f, f.Command(context.Background(), args...))
	f.Cleanup(func() { _ = p.Stop(syscall.SIGINT) })
	return p
}

// startProduction starts an empty cluster that stands for production, and returns its address.
func startProduction(t testing.TB) string { return newFolder(t).dev().REST() }
