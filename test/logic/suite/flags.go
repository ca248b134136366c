package suite

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Flags are the options of a test binary that runs logic files.
type Flags struct {
	files, report string
	places        []string
	match         *regexp.Regexp
	record        bool
}

// NewFlags declares the flags. files is the default of -files.
func NewFlags(files string) *Flags {
	f := new(Flags)
	flag.StringVar(&f.files, "files", files, "patterns of the logic files to run, separated by commas")
	flag.StringVar(&f.report, "report", "", "write the differences to this file, and not to the log")
	flag.BoolVar(&f.record, "record", false, "ask the judges for the answers that the files lack, and write them there")
	flag.Func("places", "run only these places, separated by commas", func(text string) (err error) {
		f.places, err = parsePlaces(text)
		return err
	})
	flag.Func("match", "run only the cases whose FILE:LINE or text has this regexp", func(text string) (err error) {
		f.match, err = regexp.Compile(text)
		return err
	})
	return f
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Load reads the files of -files, and completes them with -record.
func (f *Flags) Load(t testing.TB, judges map[string]Judge) (files []*File) {
	for pattern := range strings.SplitSeq(f.files, ",") {
		paths, err := filepath.Glob(pattern)
		if err != nil || paths == nil {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, path := range paths {
			file, err := Load(path)
			must(t, err)
			files = append(files, file)
		}
	}
	if f.record {
		must(t, Record(judges, files...))
		for _, file := range files {
			must(t, os.WriteFile(file.Path, []byte(file.String()), 0o644))
		}
	}
	return files
}

// Run is Report.Run for the places and the cases that the flags select.
func (f *Flags) Run(r *Report, cases []*Case, places ...Place) {
	cases = slices.DeleteFunc(slices.Clone(cases), func(c *Case) bool {
		return f.match != nil && !f.match.MatchString(c.where()) && !f.match.MatchString(c.Text)
	})
	for _, p := range places {
		if f.AllPlaces() || slices.Contains(f.places, p.Name) {
			r.Run(p, cases)
		}
	}
}

// AllPlaces reports whether -places is absent.
func (f *Flags) AllPlaces() bool { return f.places == nil }

// Show writes differences to the file of -report, or else to the log.
func (f *Flags) Show(t testing.TB, differences string) {
	if f.report != "" {
		must(t, os.WriteFile(f.report, []byte(differences), 0o644))
	} else if differences != "" {
		t.Log("\n" + differences)
	}
}

// Check shows a report, and fails the test if a case has failed.
func (f *Flags) Check(t testing.TB, r *Report) {
	f.Show(t, r.Differences())
	t.Log("\n" + r.Summary())
	if n := r.failures(); n > 0 {
		t.Errorf("%d answers differ from those of their judges", n)
	}
}
