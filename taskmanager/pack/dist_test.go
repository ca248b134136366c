package pack

import (
	"debug/elf"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The release archive matches its checksums. Its programs are stripped and run a flow and SQL
// with nothing on the PATH. They run the tutorial, and a Go job builds against them, as a plugin and as a static pack.
func TestReleaseArchive(t *testing.T) {
	testenv.Part(t, "releases")
	const version = "v0.0.1-test"
	dir, name := t.TempDir(), "weir-"+version+"-"+runtime.GOOS+"-"+runtime.GOARCH
	unpack := exec.Command("bash", "-ec", `make -s -C "$1" dist VERSION="$2" DIST_DIR="$PWD"
		sha256sum -c SHA256SUMS; tar xzf "$3.tar.gz"; cd "$3"; sha256sum -c SHA256SUMS`, "bash", tree(t), version, name)
	unpack.Dir = dir
	rig.Run(t, unpack)
	for _, program := range []string{"weir", "weir-sql"} {
		f, err := elf.Open(filepath.Join(dir, name, "bin", program))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.Symbols(); !errors.Is(err, elf.ErrNoSymbols) || f.Section(".debug_info") != nil {
			t.Errorf("%s is not stripped", program)
		}
	}

	// Users link the program into a folder of their PATH.
	link := filepath.Join(t.TempDir(), "weir")
	if err := os.Symlink(filepath.Join(dir, name, "bin", "weir"), link); err != nil {
		t.Fatal(err)
	}
	followTutorial(t, link)
	dev := []string{"dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done"}

	t.Run("no compiler", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		w := weirIn(t, link, writeFiles(t, map[string]string{
			"in/1.jsonl": "{\"n\": 1}\n{\"n\": 41}\n",
			"sum.yaml":   "flow: sum\nsource:\n  files: {path: in, fields: {n: long}}\nsteps: [{select: {n: n}}]\nsink:\n  delta: {table: gold/numbers}\n",
		}))
		if out := w.Weir("version"); !strings.HasPrefix(out, "weir "+version+" ") {
			t.Errorf("weir version says %q", out)
		}
		w.Weir(append(dev, "sum.yaml")...)
		if out := w.Weir("sql", "--lake", "data/lake", "select sum(n) from gold.numbers"); !strings.Contains(out, "42") {
			t.Errorf("the sum is %q, want 42", out)
		}
	})
	for kind, flags := range map[string][]string{"plugin": nil, "static": {"--static"}} {
		t.Run(kind, func(t *testing.T) {
			w := weirIn(t, link, t.TempDir())
			w.Weir(append([]string{"build", testdata(t, "first")}, flags...)...)
			w.Weir(append(dev, "first.wj")...)
			if rows := w.lines("words"); len(rows) != 3 {
				t.Errorf("rows %q, want 3", rows)
			}
		})
	}
}
