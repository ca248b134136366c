package glob_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/glob"
)

// Files and Match find the same, whichever folders ** stands for.
func TestFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	all := []string{"a.csv", "in/a.csv", "in/b.txt", "in/x/a.csv", "in/x/y/a.csv", "in/x/.pending/a.csv", "in/_tmp/a.csv", "in/[z]/a.csv", "out/x/a.csv"}
	for _, name := range all {
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	for pattern, want := range map[string]string{
		"in/**/*.csv":     "in/[z]/a.csv in/a.csv in/x/a.csv in/x/y/a.csv",
		"in/**":           "in/[z]/a.csv in/a.csv in/b.txt in/x/a.csv in/x/y/a.csv",
		"**/x/*.csv":      "in/x/a.csv out/x/a.csv",
		"*/**/y/**/a.csv": "in/x/y/a.csv",
		"in/*.csv":        "in/a.csv",
		"**/_tmp/*.csv":   "in/_tmp/a.csv",
		"no/**/*.csv":     "",
	} {
		got, err := glob.Files(pattern)
		if text := strings.Join(got, " "); err != nil || text != want {
			t.Errorf("Files(%s) = %s, %v, want %s", pattern, text, err, want)
		}
		got = slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(name string) bool { return !glob.Match(pattern, name) })
		if text := strings.Join(got, " "); text != want {
			t.Errorf("Match(%s) finds %s, want %s", pattern, text, want)
		}
		whole, err := glob.Files(filepath.Join(t.TempDir(), "..", "..") + "/none/" + pattern)
		if len(whole) > 0 || err != nil {
			t.Errorf("a folder that does not exist: %q, %v", whole, err)
		}
	}
	if _, err := glob.Files("in/**/[a"); err == nil {
		t.Error("a pattern with a fault is taken")
	}
}
