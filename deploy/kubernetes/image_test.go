package kubernetes

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The Dockerfile's build commands work as processes. A job that the builder compiles as a plugin
// runs in the programs of the runtime image. deploy/real/image.sh builds the runtime image with its packages. The
// builder's base image is not tested.
func TestImages(t *testing.T) {
	testenv.Part(t, "releases")
	dockerfile := filepath.Join(testenv.Root(t), "deploy/Dockerfile")
	stages := map[string]*stage{}
	var current *stage
	for line := range strings.Lines(strings.ReplaceAll(rig.ReadFile(t, dockerfile), "\\\n", "")) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		words := strings.Fields(rest)
		switch {
		case instruction == "FROM":
			current = newStage(t)
			stages[words[2]] = current
		case instruction == "WORKDIR":
			current.workdir = current.translate(rest)
		case instruction == "COPY" && rest == ". .":
			copyContext(t, current.workdir)
		case instruction == "COPY":
			from, last := stages[strings.TrimPrefix(words[0], "--from=")], len(words)-1
			for _, file := range words[1:last] {
				rig.Run(t, exec.Command("cp", from.translate(file), current.translate(words[last])))
			}
		case instruction == "RUN" && words[0] == "apt-get": // it would change this machine
		case instruction == "RUN":
			current.run(current.translate(rest))
		case !slices.Contains([]string{"", "ARG", "ENV", "USER", "ENTRYPOINT"}, instruction) && instruction[0] != '#':
			t.Fatalf("the test does not know the instruction %s", instruction)
		}
	}

	builder, runtime := stages["builder"], stages["runtime"]
	rig.WriteFile(t, filepath.Join(builder.workdir, "go.mod"), "module example.com/numbers\n\ngo 1.27\n")
	rig.WriteFile(t, filepath.Join(builder.workdir, "job.go"), `package numbers

import (
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
)

type Row struct{ N int64 }

func Build(g *stream.Graph) error {
	rows := stream.Read(g, "numbers", gen.Sequence(10, func(i int64) Row { return Row{i} }))
	stream.Write(rows, "table", delta.Table("gold/numbers"))
	return nil
}
`)
	if built := builder.run("weir build . --json -o " + filepath.Join(runtime.workdir, "numbers.wj")); !strings.Contains(built, `"plugin"`) {
		t.Errorf("the builder made %s, want a plugin", built)
	}
	if err := os.RemoveAll(builder.root); err != nil {
		t.Fatal(err)
	}
	runtime.path = "" // it has no toolchain
	runtime.run(`weir dev --listen "" --kafka 127.0.0.1:9 --until-done numbers.wj`)
	if sum := runtime.run(`weir sql -o csv "select sum(n) as total from gold.numbers"`); sum != "total\n45" {
		t.Errorf("the job wrote %q, want a total of 45", sum)
	}
	if version := runtime.run("weir version"); !strings.HasPrefix(version, "weir v1.2.3 ") {
		t.Errorf("weir version says %q", version)
	}
}

// A stage of the Dockerfile has a temporary folder as its root. It uses this machine's Go, with its caches.
type stage struct {
	t                   *testing.T
	root, workdir, path string
}

var imageFolders = []string{"/opt/weir", "/usr/local/bin", "/var/cache/go", "/var/lib/weir", "/job"}

func newStage(t *testing.T) *stage {
	s := &stage{t: t, root: t.TempDir(), path: ":" + os.Getenv("PATH")}
	for _, folder := range imageFolders {
		if err := os.MkdirAll(s.root+folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s *stage) translate(text string) string {
	var pairs []string
	for _, folder := range imageFolders {
		pairs = append(pairs, folder, s.root+folder)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (s *stage) run(script string) string {
	s.t.Helper()
	cmd := exec.Command("/bin/sh", "-c", script)
	cmd.Dir = s.workdir
	cmd.Env = append(cmd.Environ(), "VERSION=v1.2.3", "GOFLAGS=", "MAKEFLAGS=", "PATH="+s.translate("/usr/local/bin")+s.path)
	return strings.TrimSpace(rig.Run(s.t, cmd))
}

// copyContext copies the files of the checkout that .dockerignore lets into the build context.
func copyContext(t *testing.T, to string) {
	root := testenv.Root(t)
	patterns := strings.Split(rig.ReadFile(t, filepath.Join(root, ".dockerignore")), "\n")
	files := strings.Split(strings.TrimSpace(rig.Run(t, exec.Command("git", "-C", root, "ls-files", "-co", "--exclude-standard"))), "\n")
	files = slices.DeleteFunc(files, func(file string) (ignored bool) {
		for _, pattern := range patterns {
			pattern, exception := strings.CutPrefix(pattern, "!")
			pattern, anywhere := strings.CutPrefix(pattern, "**/")
			for depth, name := range strings.Split(file, "/") {
				if matches, err := path.Match(pattern, name); err == nil && matches && (anywhere || depth == 0) {
					ignored = !exception
				}
			}
		}
		return ignored
	})
	tar := exec.Command("bash", "-o", "pipefail", "-c", `tar c -C "$1" --ignore-failed-read -T - | tar x -C "$2"`, "bash", root, to)
	tar.Stdin = strings.NewReader(strings.Join(files, "\n"))
	rig.Run(t, tar)
}
