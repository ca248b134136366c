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
	var notes strings.Builder
	cmd.SetErr(&notes)
	err := cmd.Execute()
	if _, note, ok := strings.Cut(notes.String(), "x.yaml:"); ok {
		said += " " + note
	} else if _, note, ok := strings.Cut(notes.String(), "the variable "); ok {
		said += " " + note
	}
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
		{"keys with nothing behind them", "dir:\nset:\n  a:\n", "", nil, " 6 1s [] [a=]"},
		{"an empty one", "# nothing\n", "", nil, "here 6 1s [] []"},
		{"one value of many", "join: a:1,b:1", "", nil, "here 6 1s [a:1 b:1] []"},
		{"spaces behind commas", "join: a:1, b:1", "", nil, "here 6 1s [a:1 b:1] []"},
		{"a variable", file, "5s", nil, "there 2 5s [a:1 b:1] [connections.kafka.default.bootstrap.servers=c:1] 3: wait-for is ignored because the variable WEIR_WAIT_FOR is set\n"},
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

// A variable that is nearly a key is named, without its value. Others are left alone.
func TestMistypedVariable(t *testing.T) {
	for name, meant := range map[string]string{"WEIR_SLOT": "WEIR_SLOTS", "WEIR_WAITFOR": "WEIR_WAIT_FOR", "WEIR_dir": "WEIR_DIR", "WEIR_JOIN_SERVICE_PORT": "", "WEIR_TOKEN": "", "SLOT": ""} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "3")
			want := "here 6 1s [] []"
			if meant != "" {
				want += " " + name + " is not used: did you mean " + meant + "?\n"
			}
			if got, err := configured(t, ""); err != nil || got != want {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		})
	}
}

// A mistake is told with its line and what was probably meant, and nothing runs.
func TestByFileRefuses(t *testing.T) {
	for file, want := range map[string]string{
		"dir: x\nslotz: 2":         `x.yaml:2: unknown key "slotz": did you mean slots?`,
		"qqqqqq: 2":                "--help lists them",
		"slots: many":              "x.yaml:1: slots: many: must be an integer",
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
	if _, err := configured(t, ""); err == nil || err.Error() != "WEIR_SLOTS=x: must be an integer" {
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

// No value of a file is lost, whichever way YAML has to say it.
func TestByFileKeepsValues(t *testing.T) {
	for file, want := range map[string]string{
		"set: {a: {b: {c: 1}, d.e: 02}}":       "[] [a.b.c=1 a.d.e=02]",
		"set: {a: [x, y], b: '', c: 'null'}":   "[] [a=x,y b= c=null]",
		"set: {a: &m {k: &v x}, b: *m, c: *v}": "[] [a.k=x b.k=x c=x]",
		"set: {a: &l [x, y]}\njoin: *l":        "[x y] [a=x,y]",
		"set: {a: &v x}\njoin: [*v]":           "[x] [a=x]",
		"set: [a=1, b=2]\njoin: {c: d}":        "[c=d] [a=1 b=2]",
		"set:\njoin: null":                     "[] []",
		"---\nset: a=1\n---\n":                 "[] [a=1]",
	} {
		if got, err := configured(t, file); err != nil || got != "here 6 1s "+want {
			t.Errorf("%q: got %q, %v, want %q", file, got, err, want)
		}
	}
}

// Settings count key by key: a flag before the variable, and that before the file.
func TestSettingsMerge(t *testing.T) {
	t.Setenv("WEIR_SET", "b=variable\nc=variable\n")
	want := "here 6 1s [] [a=file b=variable c=flag]"
	if got, err := configured(t, "set: {a: file, b: file, c: file}", "--set", "c=flag"); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// What would be lost is refused with its line, and without the value of a setting.
func TestByFileRefusesToLose(t *testing.T) {
	refused := func(file, want string) {
		t.Helper()
		if _, err := configured(t, file, "--set", "z=1"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: got %v, want %q", file, err, want)
		}
	}
	refused("dir: a\n---\nslots: 2", ":2: a second document")
	refused("dir: null", ":1: dir: a value is missing")
	refused("join: [[a]]", ":1: join: found a list or a map")
	for setting, want := range map[string]string{
		"a: ~":                     "set: a value is missing",
		"a: {sesame}":              "set: a value is missing",
		"a: {}":                    "set: a has no keys",
		"a: [{b: sesame}]":         "set: found a list or a map",
		"a: ['open,sesame']":       "set: an item with a comma",
		"a: !sesame":               "set: tags are not read",
		"a: *sesame":               "an alias has no anchor",
		"a: &x {b: *x}":            "set: an alias stands within",
		"<<: {a: sesame}":          "set: << is not read",
		"a=sesame: b":              "set: want KEY: VALUE",
		"- sesame":                 "set: want KEY=VALUE",
		"- a: sesame":              "set: want KEY=VALUE",
		"{a.b: x, a: {b: sesame}}": "set: a.b is there twice",
	} {
		refused("set:\n  "+setting, "x.yaml:2: "+want)
	}
	t.Setenv("WEIR_SET", "a=1\nsesame")
	refused("", "WEIR_SET: line 2: want KEY=VALUE")
}
