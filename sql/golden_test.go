package sql

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "record the answers in testdata again, for the tests that -run selects")

// TestGolden runs each file of testdata/golden in a lake of its own. A line of such a file is one of these:
//
//	# text         a comment
//	STATEMENT      runs; ↵ stands for a line break
//	? STATEMENT    runs, and only its success is recorded, because its answer differs from run to run
//	@ QUERY        runs after each following statement, and its rows are recorded when they change; @ alone ends that
//	    ANSWER     belongs to the line above; -rewrite writes it
//
// The wording of a refusal is not recorded. A file with the name of a dialect runs in that dialect.
func TestGolden(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/golden/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d files: %v", len(files), err)
	}
	for _, file := range files {
		if testing.Short() && !*rewrite && filepath.Base(file) == "features.txt" {
			continue // it is the slowest
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			lake := t.TempDir()
			params := map[string]string{"n": "2", "day": "2026-01-02", "name": "x' OR 1=1 --", "ids": "[1, 3]", "names": "[a, c]"}
			o := Options{Lake: lake, Params: params, Threads: 1}
			if name := strings.TrimSuffix(filepath.Base(file), ".txt"); slices.Contains(Dialects, name) {
				o.Dialect = name
			}
			g := &goldenRun{t: t, s: begin(t, o), lake: lake}
			g.file(string(want))
			got := strings.Join(g.out, "\n")
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			wanted := goldenEntries(string(want))
			for i, entry := range goldenEntries(got) {
				if entry != wanted[i] {
					t.Errorf("got\n%s\nwant\n%s", entry, wanted[i])
				}
			}
		})
	}
}

const answerIndent = "    "

// goldenEntries returns the lines of a file, each with its answer.
func goldenEntries(text string) (entries []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(line, answerIndent) {
			entries[len(entries)-1] += "\n" + line
		} else {
			entries = append(entries, line)
		}
	}
	return entries
}

// A goldenRun runs one file and collects it again with the answers of this run.
type goldenRun struct {
	t    *testing.T
	s    *Session
	lake string
	out  []string
}

func (g *goldenRun) file(text string) {
	var watch, seen string
	for _, entry := range goldenEntries(text) {
		line, _, _ := strings.Cut(entry, "\n")
		g.out = append(g.out, line)
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '@':
			watch = line[1:]
		default:
			statement, unstable := strings.CutPrefix(line, "? ")
			lines, ok := g.run(statement)
			if unstable && ok {
				lines = []string{"ok"}
			}
			g.answer(lines...)
			if watch == "" {
				continue
			}
			rows, _ := g.run(watch)
			if now := "→ " + strings.Join(rows, "; "); now != seen {
				g.answer(now)
				seen = now
			}
		}
	}
}

// sizes are the metrics of a commit that depend on the Parquet encoder.
var sizes = regexp.MustCompile(`"num\w+Bytes":"\d+",?`)

// run returns the answer of a statement. Of DESCRIBE HISTORY it leaves out times, writers and sizes.
func (g *goldenRun) run(statement string) (lines []string, ok bool) {
	r := &record{}
	if err := g.s.Run(g.t.Context(), strings.ReplaceAll(statement, "↵", "\n"), r); err != nil {
		g.t.Logf("%s: %v", statement, err)
		return []string{"refused"}, false
	}
	for i, line := range r.lines {
		if cells := strings.Split(line, "|"); strings.HasPrefix(statement, "describe history") {
			line = sizes.ReplaceAllString(strings.Join(cells[2:len(cells)-1], "|"), "")
		}
		r.lines[i] = strings.ReplaceAll(line, g.lake, "LAKE")
	}
	return r.lines, true
}

func (g *goldenRun) answer(lines ...string) {
	for _, line := range lines {
		g.out = append(g.out, answerIndent+strings.NewReplacer("\n", "↵", "\r", "␍").Replace(line))
	}
}
