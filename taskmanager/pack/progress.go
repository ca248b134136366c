package pack

import (
	"bytes"
	"strings"
)

// This file reports the progress of a job's compilation. "go build -v" prints the name of each package that it compiles
// to standard error, mixed with its diagnostics. The names are counted as they arrive, and all other lines are kept for
// the error message.

// compileProgress returns a function that recognizes the package names which go build -v
// prints, and counts them for report.
func compileProgress(deps []goPackage, report func(compiled, linked int)) func(line string) bool {
	compiled := 0
	return func(line string) bool {
		if line == "" || strings.ContainsAny(line, " \t") { // every diagnostic has a space
			return false
		}
		compiled++
		if report != nil {
			report(min(compiled, len(deps)), len(deps))
		}
		return true
	}
}

// A lineFilter keeps what is written to it, without the lines that take accepts.
type lineFilter struct {
	take    func(line string) bool // nil accepts none
	kept    []byte
	partial []byte // the line that has not ended yet
}

func (f *lineFilter) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		f.partial = append(f.partial, piece...)
		line, ended := bytes.CutSuffix(f.partial, []byte("\n"))
		if !ended {
			break
		}
		if f.take == nil || !f.take(string(line)) {
			f.kept = append(f.kept, f.partial...)
		}
		f.partial = f.partial[:0]
	}
	return len(p), nil
}

func (f *lineFilter) String() string { return string(f.kept) + string(f.partial) }
