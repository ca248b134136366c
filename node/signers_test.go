package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A cluster that names signers takes no other pack, before anything of it runs.
func TestSigners(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	dir := t.TempDir()
	key, err := pack.NewKey(filepath.Join(dir, "key"))
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "job.wj")
	if err := pack.Wrap(file, "shop", self); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), Options{Dir: dir, Signers: []string{"me"}}); err == nil || !strings.Contains(err.Error(), `signers: "me" is no key`) {
		t.Errorf("%v", err)
	}
	c, err := Start(t.Context(), Options{Dir: filepath.Join(dir, "weir"), Log: testLog(t), Signers: []string{key}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if id, err := c.Run(t.Context(), RunRequest{Pack: file}); err == nil || !strings.Contains(err.Error(), "job shop is not signed") {
		t.Errorf("job %s runs: %v", id, err)
	}
}

// A flow that one of the signers signed runs there, to its end.
func TestSignedFlow(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	key, err := pack.NewKey(at("key"))
	if err != nil {
		t.Fatal(err)
	}
	text := []byte("flow: words\nsource:\n  files: {path: " + at("in.csv") + ", format: csv, fields: {word: string}}\nsteps:\n  - select: {word: upper(word)}\nsink:\n  delta: {table: clean/words}\n")
	if err := errors.Join(os.WriteFile(at("words.yaml"), text, 0o644), os.WriteFile(at("in.csv"), []byte("word\na\nb\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	f, err := flow.Parse("words.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	if err := jobfile.Pack(f, at("words.wj"), at("key")); err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: at("weir"), Log: testLog(t), Signers: []string{key}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: at("words.wj")}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the job is finished", func() bool { return c.Jobs.Jobs()[0].Phase == fsm.Finished })
}
