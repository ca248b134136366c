package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

const module = "github.com/weirstream/weir/"

// An event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// A testID names a top-level test. An empty name stands for the package itself.
type testID struct{ dir, name string }

type result struct {
	action  string // pass, fail or skip
	seconds float64
	reason  string // why it was skipped
}

// A report prints a line for each package as it ends, and the output of what failed.
type report struct {
	out      io.Writer
	verbose  bool
	pending  map[testID][]byte // output of what has not ended yet
	tests    map[testID]result
	packages map[string]float64 // seconds
}

func newReport(out io.Writer, verbose bool) *report {
	return &report{out: out, verbose: verbose, pending: map[testID][]byte{}, tests: map[testID]result{}, packages: map[string]float64{}}
}

func (r *report) read(events io.Reader) error {
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			r.add(e)
		} else {
			fmt.Fprintf(r.out, "%s", line)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (r *report) add(e event) {
	name, _, isSubtest := strings.Cut(e.Test, "/")
	id := testID{strings.TrimPrefix(e.Package, module), name}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if r.verbose {
			fmt.Fprint(r.out, e.Output)
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			r.pending[id] = append(r.pending[id], e.Output...)
		}
	case "pass", "fail", "skip":
		if name == "" {
			r.endPackage(id.dir, e)
		} else if !isSubtest {
			r.endTest(id, result{action: e.Action, seconds: e.Elapsed})
		}
	}
}

func (r *report) endTest(id testID, res result) {
	switch {
	case res.action == "fail" && !r.verbose:
		fmt.Fprintf(r.out, "%s", r.pending[id])
	case res.action == "skip":
		said, _, _ := strings.Cut(string(r.pending[id]), "--- SKIP")
		res.reason = strings.Join(strings.Fields(said), " ")
	}
	delete(r.pending, id)
	r.tests[id] = res
}

func (r *report) endPackage(dir string, e event) {
	took := fmt.Sprintf("%.3fs", e.Elapsed)
	if strings.Contains(string(r.pending[testID{dir: dir}]), "\t(cached)") {
		took = "(cached)"
	}
	// A crash or a time-out leaves tests that never ended. Their output has the cause.
	for _, id := range slices.SortedFunc(maps.Keys(r.pending), func(a, b testID) int { return cmp.Compare(b.name, a.name) }) {
		if id.dir != dir {
			continue
		}
		if e.Action == "fail" {
			if !r.verbose {
				fmt.Fprintf(r.out, "%s", r.pending[id])
			}
			if id.name != "" {
				r.tests[id] = result{action: "fail"}
			}
		}
		delete(r.pending, id)
	}
	if e.Action == "skip" { // it has no test files
		return
	}
	r.packages[dir] = e.Elapsed
	if e.Action == "pass" && !r.verbose {
		fmt.Fprintf(r.out, "ok  \t%s%s\t%s\n", module, dir, took)
	}
}

// notRun returns a line for each skipped test.
func (r *report) notRun() string {
	var lines []string
	for id, res := range r.tests {
		if res.action == "skip" {
			lines = append(lines, fmt.Sprintf("NOT RUN: %s %s: %s\n", id.dir, id.name, res.reason))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// summarize prints the ten slowest packages, each with its slowest test, the counts and the total time.
func (r *report) summarize(elapsed, cpu time.Duration) {
	counts, slowest := map[string]int{}, map[string]testID{}
	var failed []string
	for id, res := range r.tests {
		counts[res.action]++
		if other, ok := slowest[id.dir]; !ok || res.seconds > r.tests[other].seconds {
			slowest[id.dir] = id
		}
		if res.action == "fail" {
			failed = append(failed, id.dir+" "+id.name)
		}
	}
	dirs := slices.SortedFunc(maps.Keys(r.packages), func(a, b string) int { return cmp.Compare(r.packages[b], r.packages[a]) })
	fmt.Fprintln(r.out, "\nSlowest packages, each with its slowest test:")
	for _, dir := range dirs[:min(10, len(dirs))] {
		id := slowest[dir]
		fmt.Fprintf(r.out, "%7.1fs  %-28s %s (%.1fs)\n", r.packages[dir], dir, id.name, r.tests[id].seconds)
	}
	for _, name := range slices.Sorted(slices.Values(failed)) {
		fmt.Fprintln(r.out, "FAILED:", name)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", counts["pass"], counts["fail"], counts["skip"])
	fmt.Fprintf(r.out, "Total: %d packages in %v, with %v of CPU time for compiling, linking and running\n",
		len(dirs), elapsed.Round(time.Second), cpu.Round(time.Second))
}
