package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// configured runs a command with flags of every kind and returns what they are.
func configured(t *testing.T, file string, args ...string) (string, error) {
	t.Helper()
	var dir string
	var slots int
	var wait time.Duration
	var join, pairs []string
	said := ""
	cmd := &cobra.Command{Use: "x", SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command, []string) error {
		said = fmt.Sprint(dir, " ", slots, " ", wait, " ", join, " ", pairs)
		return nil
	}}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", "here", "")
	f.IntVar(&slots, "slots", 6, "")
	f.DurationVar(&wait, "wait-for", time.Second, "")
	f.StringSliceVar(&join, "join", nil, "")
	f.StringArrayVar(&pairs, "set", nil, "")
	ByFile(cmd)
	if file != "" {
		path := filepath.Join(t.TempDir(), "x.yaml")
		if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	cmd.SetArgs(append([]string{}, args...))
	err := cmd.Execute()
	return said, err
}

// The command line counts before a variable, and that before the file.
func TestByFile(t *testing.T) {
	file := "dir: there\nslots: 2\nwait-for: 3s\njoin: [a:1, b:1]\nset:\n  connections.kafka.default.bootstrap.servers: c:1\n"
	for _, tt := range []struct {
		name, file, variable string
		args                 []string
		want                 string
	}{
		{"nothing", "", "", nil, "here 6 1s [] []"},
		{"a file", file, "", nil, "there 2 3s [a:1 b:1] [connections.kafka.default.bootstrap.servers=c:1]"},
		{"an empty one", "# nothing\n", "", nil, "here 6 1s [] []"},
		{"one value of many", "join: a:1,b:1", "", nil, "here 6 1s [a:1 b:1] []"},
		{"a variable", file, "5s", nil, "there 2 5s [a:1 b:1] [connections.kafka.default.bootstrap.servers=c:1]"},
		{"a flag", file, "5s", []string{"--wait-for", "7s", "--join", "d:1"}, "there 2 7s [d:1] [connections.kafka.default.bootstrap.servers=c:1]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.variable != "" {
				t.Setenv("WEIR_WAIT_FOR", tt.variable)
			}
			if got, err := configured(t, tt.file, tt.args...); err != nil || got != tt.want {
				t.Errorf("got %q, %v, want %q", got, err, tt.want)
			}
		})
	}
}

// A mistake is told with its line and what was probably meant, and nothing runs.
func TestByFileRefuses(t *testing.T) {
	for file, want := range map[string]string{
		"dir: x\nslotz: 2":         `x.yaml:2: unknown key "slotz": did you mean slots?`,
		"qqqqqq: 2":                "--help lists them",
		"slots: many":              "x.yaml:1: slots: many: want a number",
		"wait-for: 5":              "want a time with its unit, such as 5s",
		"dir: [a, b]":              "dir takes one value",
		"dir: a\nslots: 2\ndir: b": "x.yaml:3: dir is there twice, in line 1 too",
		"- a":                      "want keys with values",
		"dir: 'a":                  "x.yaml: yaml:",
	} {
		if got, err := configured(t, file); err == nil || got != "" || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: ran with %q, %v, want %q", file, got, err, want)
		}
	}
	t.Setenv("WEIR_SLOTS", "x")
	if _, err := configured(t, ""); err == nil || err.Error() != "WEIR_SLOTS=x: want a number" {
		t.Errorf("a wrong variable: %v", err)
	}
}

// The help of a flag names its variable, once.
func TestHelpNamesVariables(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.Flags().String("job-manager", "", "where")
	cmd.Flags().String("lake", "", "tables; else WEIR_LAKE")
	cmd.Flags().String("limit", "", "rows")
	ByVariable(cmd, "job-manager", "lake")
	for name, want := range map[string]string{"job-manager": "where ($WEIR_JOB_MANAGER)", "lake": "tables; else WEIR_LAKE", "limit": "rows"} {
		if got := cmd.Flag(name).Usage; got != want {
			t.Errorf("--%s: %q, want %q", name, got, want)
		}
	}
}
