// Package dagfile is the interface to a reader of Airflow's DAG files, which are Python programs.
//
// The reader itself is the optional package schedule/airflow. The programs pass it to the packages that load projects
// and DAG folders, so that those need not import it.
//
// Concurrency: a Reader may be used from any goroutine. Durability: none.
package dagfile

import (
	"bytes"
	"context"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
)

// A Reader runs Airflow files to find the DAGs that they define. A mistake in one file is reported in File.Err, and
// does not fail the call.
type Reader interface {
	// Read bundles the folder dir and reads some of its files, whose names are relative to it and have slashes. The
	// bundle has these files even if they are ignored, and never has o.Secrets or the paths in private.
	Read(ctx context.Context, o Options, dir string, files []string, private ...string) (*Result, error)
	// ReadBundled is Read for a folder whose bundle the caller has made.
	ReadBundled(ctx context.Context, o Options, dir string, b *bundle.Bundle, files []string) (*Result, error)
}

// Options say how a Reader runs the files.
type Options struct {
	Python   string // the interpreter; python3 if empty
	Airflow2 bool   // dates and defaults have the meaning of Airflow 2
	StandIn  bool   // use Weir's stand-in for the airflow package even if Airflow is installed
	Secrets  string // the folder with the variables and connections that files ask for while they are read
}

// A Result is what a Reader found in some files of one folder.
type Result struct {
	Version  string         // of Airflow; empty for the stand-in
	Bundle   *bundle.Bundle // nil if the stand-in read the files and the folder cannot be shipped
	Files    []File         // in the order of the request; a helper module has neither DAGs nor an error
	Warnings []string       // about the folder and the interpreter
}

// A File is the outcome of reading one file. It has DAGs, or Err, or neither if it defines no DAG.
type File struct {
	Path  string // as the caller gave it
	DAGs  []schedule.DAG
	Notes []string // what the user should know, such as settings that have no effect
	Err   error

	Warnings []string // calls that will fail in a task, each with its file and line

}

// MightDefineDAG is the test by which Airflow's safe mode chooses the Python files to import.
func MightDefineDAG(text []byte) bool {
	text = bytes.ToLower(text)
	contains := func(word string) bool { return bytes.Contains(text, []byte(word)) }
	return contains("airflow") && (contains("dag") || contains("asset"))
}
