// Command run runs the tests of one tier and ends with the slowest packages and a count.
//
//	run [GO TEST FLAGS] PACKAGES          go test, with that report
//	run -cached [GO TEST FLAGS] PACKAGES  the same, but Go may reuse the results of hermetic packages
//	run -part NAME+... [GO TEST FLAGS]    the tests that call testenv.Part with one of the names
//	run -part NAME -match PATTERN ...     those of them whose FOLDER.TestName matches
//	run -count                            the number of tests in make test and in each part
//	run -changed COMMIT                   the parts that the changes since COMMIT concern
//
// With SIZE=quick, -part takes only the tests that call testenv.QuickPart. If WEIR_RAN names a file, each run adds the
// tests that it selected to that file, and -part leaves those out.
//
// It must be started in the top folder of the repository, as the Makefile does.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/clock"
)

func main() {
	if err := errors.Join(bypassPythonShim(), run(os.Args[1:], os.Stdout)); err != nil {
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
	case len(args) == 2 && args[0] == "-changed":
		return printChanged(args[1], out)
	case len(args) >= 1 && args[0] == "-cached":
		return runCached(args[1:], out)
	}
	_, err := goTest(append([]string{"-count=1"}, args...), out)
	return err
}

// runCached lets Go reuse a result while the test binary, and the files and variables that it read, are unchanged. Go
// does not see what a child process reads. But a test reads PATH to find a program, so a PATH that is new in each run
// keeps such tests out of the cache.
func runCached(args []string, out io.Writer) error {
	empty, err := os.MkdirTemp("", "weir-test-")
	if err != nil {
		return err
	}
	defer os.Remove(empty)
	_, err = goTest(args, out, "PATH="+os.Getenv("PATH")+string(os.PathListSeparator)+empty)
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

// runPart runs the tests of a part, or of several joined by +, and fails if one of them did not start.
func runPart(part string, flags []string, out io.Writer) error {
	all, err := findTests(os.DirFS("."))
	if err != nil {
		return err
	}
	pattern := ""
	if len(flags) >= 2 && flags[0] == "-match" {
		pattern, flags = flags[1], flags[2:]
	}
	ran, _ := os.ReadFile(os.Getenv("WEIR_RAN")) // without the file, none has run
	tests, err := testsOfPart(all, part, pattern, os.Getenv("SIZE") == "quick", strings.Fields(string(ran)))
	if err != nil || len(tests) == 0 {
		return err
	}
	var names, packages []string
	for _, t := range tests {
		names, packages = append(names, t.name), append(packages, "./"+t.dir)
	}
	slices.Sort(packages)
	pattern = "^(" + strings.Join(names, "|") + ")$"
	r, err := goTest(slices.Concat([]string{"-count=1", "-run", pattern}, flags, slices.Compact(packages)), out)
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

// testsOfPart returns the tests of a part that match a pattern and are still to run. A name or a pattern that selects
// no test at any size is a mistake.
func testsOfPart(all []test, part, pattern string, quick bool, ran []string) ([]test, error) {
	matcher, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	wanted := func(name string) bool { return slices.Contains(strings.Split(part, "+"), name) }
	tests := slices.DeleteFunc(all, func(t test) bool {
		return !slices.ContainsFunc(t.parts, wanted) || !matcher.MatchString(t.dir+"."+t.name)
	})
	_, known := subjects[part] // such a part may have only tests that are not written in Go
	if len(tests) == 0 && (pattern != "" || !known) {
		return nil, fmt.Errorf("no test that matches %q calls testenv.Part with %q", pattern, part)
	}
	return slices.DeleteFunc(tests, func(t test) bool {
		return quick && !t.quick || slices.Contains(ran, t.dir+"."+t.name)
	}), nil
}

// appendTo adds text to the file that a variable names, if it is set.
func appendTo(variable, text string) error {
	f, err := os.OpenFile(cmp.Or(os.Getenv(variable), os.DevNull), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func goTest(args []string, out io.Writer, env ...string) (*report, error) {
	cmd := exec.Command("go", slices.Concat([]string{"test", "-json", "-vet=off"}, linkFlags(), args)...) // make lint runs vet
	defaults := []string{"GOGC=400"}                                                                      // the compiler, the linker and the tests allocate much on small heaps
	if dir := tempDirInMemory(); dir != "" && slices.Contains(args, "-short") {
		defaults = append(defaults, "TMPDIR="+dir)
	}
	cmd.Env = slices.Concat(defaults, os.Environ(), env)
	cmd.Stderr = os.Stderr
	start := clock.Wall().Now()
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r := newReport(out, slices.Contains(args, "-v"))
	err = errors.Join(r.read(events), cmd.Wait())
	r.summarize(clock.Wall().Now().Sub(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	if slices.Contains(args, "-run") { // without it, the tests of all parts skip
		var ran strings.Builder
		for id := range r.tests {
			fmt.Fprintf(&ran, "%s.%s\n", id.dir, id.name)
		}
		fmt.Fprint(out, r.notRun())
		// .ci/parts takes a part's result from the first file.
		err = errors.Join(err, appendTo("WEIR_NOT_RUN", r.notRun()), appendTo("WEIR_RAN", ran.String()))
	}
	return r, err
}
