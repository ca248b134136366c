package pack

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A weirCLI is a weir with its working folder.
type weirCLI struct{ rig.Folder }

func builtWeir(t *testing.T) *weirCLI { return weirIn(t, testenv.Weir(t), t.TempDir()) }

func weirIn(t *testing.T, program, dir string) *weirCLI {
	return &weirCLI{rig.Folder{TB: t, Program: program, Dir: dir}}
}

// run runs weir and returns its standard output and standard error.
func (w *weirCLI) run(args ...string) (out, said string, err error) {
	var stderr strings.Builder
	cmd := w.Command(w.Context(), args...)
	cmd.Stderr = &stderr
	out, err = rig.Output(cmd)
	return out, stderr.String(), err
}

// lines returns the lines of all files that a files sink wrote, sorted.
func (w *weirCLI) lines(folder string) []string {
	return slices.Sorted(slices.Values(rig.Lines(w, w.Path(folder+"/part-*"))))
}

// testdata unpacks a module of testdata: "-- NAME --" begins a file, $WEIR stands for
// this tree.
func testdata(t *testing.T, name string) string {
	t.Helper()
	return moduleOf(t, name, tree(t))
}

// moduleOf is testdata for another source tree of weir.
func moduleOf(t *testing.T, name, weir string) string {
	t.Helper()
	archive, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	weirMod, err := os.ReadFile(filepath.Join(weir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	goVersion := regexp.MustCompile(`(?m)^go (.*)$`).FindSubmatch(weirMod)[1]
	fill := strings.NewReplacer("$WEIR", weir, "$GO", string(goVersion))
	files := map[string]string{}
	for _, part := range strings.Split("\n"+string(archive), "\n-- ")[1:] {
		file, text, _ := strings.Cut(part, " --\n")
		files[file] = fill.Replace(text) + "\n"
	}
	return writeFiles(t, files)
}

func tree(t *testing.T) string { return testenv.Root(t) }

// A job in a module of its own is built against this weir, its clash is named in
// one line, pinned with --fix, and the plugin then runs; its own go.mod is left
// alone.
func TestOutsideModule(t *testing.T) {
	testenv.QuickPart(t, "releases")
	w := builtWeir(t)
	job := testdata(t, "outside")
	before, err := os.ReadFile(filepath.Join(job, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}

	out, said, err := w.run("build", job)
	const clash = "github.com/lithammer/shortuuid/v4: the job has v4.2.0, this weir v4.0.0: go get github.com/lithammer/shortuuid/v4@v4.0.0 in the job's module, or weir build --fix"
	if err == nil || out != "" || !strings.HasSuffix(said, "weir: "+clash+"\n") {
		t.Fatalf("error %v, printed %q, said %q", err, out, said)
	}
	out, _, err = w.run("build", job, "--json")
	var answer struct{ Clashes []Clash }
	if jerr := json.Unmarshal([]byte(out), &answer); err == nil || jerr != nil || len(answer.Clashes) != 1 || answer.Clashes[0].String() != clash {
		t.Fatalf("error %v, answer %s", err, out)
	}
	if packs, _ := filepath.Glob(filepath.Join(w.Dir, "*"+Suffix)); len(packs) > 0 {
		t.Fatalf("%v were written", packs)
	}

	out, said, err = w.run("build", job, "--fix")
	if err != nil || out != "shop.wj\n" || !strings.Contains(said, "pinned github.com/lithammer/shortuuid/v4 to v4.0.0 (the job asks for v4.2.0)") {
		t.Fatalf("error %v, printed %q, said %s", err, out, said)
	}
	after, err := os.ReadFile(filepath.Join(job, "go.mod"))
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("the job's go.mod was changed: %v\n%s", err, after)
	}
	m, err := Open(filepath.Join(w.Dir, "shop.wj"))
	if err != nil {
		t.Fatal(err)
	}
	if m.Kind != KindPlugin || m.Package != "example.com/shop" || !slices.Contains(m.Modules, "github.com/lithammer/shortuuid/v4@v4.0.0") {
		t.Errorf("manifest %+v", m)
	}
	w.Weir("dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done", "shop.wj")
	if rows := w.lines("counts"); len(rows) != 1000 {
		t.Errorf("%d rows, want 1000", len(rows))
	}
	w.changed(job)
	w.refusals(t)
}

// changed changes the job's code and runs it in a weir that has opened the code as it
// was, which Go refuses within one process.
func (w *weirCLI) changed(job string) {
	w.Helper()
	file := filepath.Join(job, "shop.go")
	code, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, bytes.ReplaceAll(code, []byte("files.Sink(\"counts\""), []byte("files.Sink(\"totals\"")), 0o644)
	}
	if err != nil {
		w.Fatal(err)
	}
	if _, said, err := w.run("build", job, "--fix", "--name", "changed"); err != nil {
		w.Fatalf("%v\n%s", err, said)
	}
	out, said, err := w.run("dev", "--dir", "both", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done", "shop.wj", "changed.wj")
	if err != nil || !strings.Contains(out, "changed runs as job-000002") {
		w.Fatalf("%v\n%s%s", err, out, said)
	}
	if rows := w.lines("totals"); len(rows) != 1000 {
		w.Errorf("the changed job wrote %d rows, want 1000", len(rows))
	}
}

// refusals builds a job whose Build refuses, panics or exits.
func (w *weirCLI) refusals(t *testing.T) {
	job := testdata(t, "refusing")
	for param, want := range map[string]string{
		"how=error": "the job compiles but does not load: stream: build: no shop is open",
		"how=panic": "the job compiles but does not load: stream: build: the build function panicked: assignment to entry in nil map",
		"how=exit":  "the job ended the scratch process: Build and init functions must not exit",
		"how=type":  `operator "in"`,
	} {
		_, said, err := w.run("build", job, "--param", param, "--weir-source", tree(t))
		if err == nil || !strings.Contains(said, want) || strings.Contains(said, "goroutine ") {
			w.Errorf("%s: error %v, said %q, want %q", param, err, said, want)
		}
	}
	if packs, _ := filepath.Glob(filepath.Join(w.Dir, "refusing*")); len(packs) > 0 {
		w.Errorf("%v were written", packs)
	}
}

// A job that needs a newer module than weir has becomes a static pack, which says
// so and runs in a worker process beside plugins.
func TestStaticFallback(t *testing.T) {
	testenv.Part(t, "releases")
	w := builtWeir(t)
	job := testdata(t, "unpinnable")
	_, said, err := w.run("build", job)
	if err == nil || strings.Count(said, "or weir build --fix\n") != 2 || !strings.Contains(said, "github.com/fatih/color: the job has v1.18.0") ||
		!strings.Contains(said, "github.com/mattn/go-colorable: the job has v0.1.17") {
		t.Fatalf("error %v, said %s, want two clashes", err, said)
	}
	out, said, err := w.run("build", job, "--fix", "--json")
	var built Built
	if jerr := json.Unmarshal([]byte(out), &built); err != nil || jerr != nil || built.Kind != KindStatic || !strings.Contains(built.Fallback, "undefined: color.RGB") {
		t.Fatalf("error %v, answer %s, said %s", err, out, said)
	}
	if !strings.Contains(said, "paint.wj is a static pack, because no plugin can be made") {
		t.Errorf("said %s", said)
	}
	w.Weir("dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done", "paint.wj")
	if rows := w.lines("painted"); len(rows) != 100 {
		t.Errorf("%d rows, want 100", len(rows))
	}
	// The executable is a program of its own, too.
	exe, err := (&Loader{Dir: w.Dir}).Command(filepath.Join(w.Dir, "paint.wj"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), exe[0], "-dir", "alone", "-name", "alone")
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "alone runs as job-000001") || !strings.Contains(string(out), "job-000001 finished") {
		t.Errorf("%v\n%s", err, out)
	}
}
