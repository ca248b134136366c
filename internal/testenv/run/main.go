// Command run runs the tests of one tier and ends with the slowest packages and a count.
//
//	run [GO TEST FLAGS] PACKAGES    go test, with that report
//	run -part NAME [GO TEST FLAGS]  the tests that call testenv.Part with NAME
//	run -count                      the number of tests in make test and in each part
//
// It must be started in the top folder of the repository, as the Makefile does.
package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "tests:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	switch {
	case slices.Equal(args, []string{"-count"}):
		return count(out)
	case len(args) >= 2 && args[0] == "-part":
		return runPart(args[1], args[2:], out)
	}
	_, err := goTest(args, out)
	return err
}

func count(out io.Writer) error {
	all, err := findTests(os.DirFS("."))
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, t := range all {
		if len(t.parts) == 0 {
			counts["test"]++
		}
		for _, part := range t.parts {
			counts["test-"+part]++
		}
	}
	for _, target := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(out, "%5d  make %s\n", counts[target], target)
	}
	fmt.Fprintf(out, "%5d  tests, examples and fuzz targets in all\n", len(all))
	return nil
}

// runPart runs the tests of a part, and fails if one of them did not start.
func runPart(part string, flags []string, out io.Writer) error {
	all, err := findTests(os.DirFS("."))
	if err != nil {
		return err
	}
	tests := slices.DeleteFunc(all, func(t test) bool { return !slices.Contains(t.parts, part) })
	if len(tests) == 0 {
		return fmt.Errorf("no test calls testenv.Part with %q", part)
	}
	var names, packages []string
	for _, t := range tests {
		names, packages = append(names, t.name), append(packages, "./"+t.dir)
	}
	slices.Sort(packages)
	pattern := "^(" + strings.Join(names, "|") + ")$"
	r, err := goTest(slices.Concat([]string{"-run", pattern}, flags, slices.Compact(packages)), out)
	if err != nil {
		return err
	}
	for _, t := range tests {
		if _, ok := r.tests[testID{t.dir, t.name}]; !ok {
			err = errors.Join(err, fmt.Errorf("%s in %s belongs to part %s, but did not run", t.name, t.dir, part))
		}
	}
	return err
}

func goTest(args []string, out io.Writer) (*report, error) {
	cmd := exec.Command("go", append([]string{"test", "-json", "-count=1", "-vet=off"}, args...)...) // make lint runs vet
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r := newReport(out, slices.Contains(args, "-v"))
	err = errors.Join(r.read(events), cmd.Wait())
	r.summarize()
	return r, err
}
