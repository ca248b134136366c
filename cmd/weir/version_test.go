package main

import (
	"encoding/json"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/cmd/weir/process"
)

func printedVersion(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	cmd := process.VersionCommand()
	cmd.SetOut(&out)
	cmd.SetArgs(append([]string{}, args...)) // with nil, the command would read the flags of the test
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// weir version prints the number of a release that the manual lists, and keeps the fields of earlier releases in their
// places.
func TestVersionNamesTheRelease(t *testing.T) {
	var got map[string]string
	if err := json.Unmarshal([]byte(printedVersion(t, "-o", "json")), &got); err != nil {
		t.Fatal(err)
	}
	release := got["release"]
	want := map[string]string{
		"release": release, "version": process.Version(), "commit": got["commit"],
		"go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	line := printedVersion(t)
	fields := []string{"weir", process.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, "release", release}
	if !slices.Equal(strings.Fields(line), fields) || strings.Count(line, "\n") != 1 {
		t.Errorf("got %q, want one line with %q", line, fields)
	}

	page, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), "\n## "+release+"\n") {
		t.Errorf("CHANGELOG.md has no section for %q", release)
	}
}
