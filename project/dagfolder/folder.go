// Package dagfolder finds the DAGs in a folder or a git repository, and keeps a cluster in step with them.
//
// Concurrency: a value is used by one goroutine at a time.
//
// Durability: none of its own. Each DAG on the cluster records its source, so a sync that was interrupted is finished
// by the next one.
package dagfolder

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/schedule/dagfile"
)

// A Status says what a file is to its folder.
type Status string

// The statuses of files.
const (
	Runs    Status = "ok"      // its DAGs would run
	Broken  Status = "error"   // none of its DAGs is submitted
	Helper  Status = "helper"  // a Python module without a DAG
	Data    Status = "data"    // any other file that is shipped
	Ignored Status = "ignored" // it is not searched for DAGs
)

// A File is one of a folder. The path of a subfolder that is not shipped ends with a slash.
type File struct {
	Path   string   `json:"file"`
	Status Status   `json:"status"`
	Names  []string `json:"dags,omitempty"`
	Reason string   `json:"reason,omitempty"`
	Notes  []string `json:"notes,omitempty"`

	Warnings []string `json:"warnings,omitempty"` // such as calls that will fail in a task

	DAGs []schedule.DAG `json:"-"`
}

// A Folder is a folder of DAGs that has been read.
type Folder struct {
	Airflow string  `json:"airflow,omitempty"` // the version that read it; empty for the stand-in
	Files   []*File `json:"files"`             // sorted by path

	Dir      string         `json:"-"`
	Bundle   *bundle.Bundle `json:"-"`
	Warnings []string       `json:"-"`
}

// Read finds the DAGs of a folder. A file with a mistake is Broken, and does not make Read fail. The reader,
// which must not be nil, reads the Airflow files with the options airflow.
func Read(
	ctx context.Context, dir string, reader dagfile.Reader, airflow dagfile.Options, o bundle.Options,
) (*Folder, error) {
	o.Private = append([]string{airflow.Secrets}, o.Private...)
	listing, err := bundle.List(dir, o)
	if err != nil {
		return nil, err
	}
	folder := &Folder{Dir: listing.Dir, Files: []*File{}, Warnings: listing.Warnings()}
	if folder.Bundle, err = listing.Pack(); err != nil {
		return nil, err
	}
	candidates, err := folder.discover(listing, airflow.Airflow2)
	if err == nil && len(candidates) > 0 {
		err = folder.readPython(ctx, reader, airflow, candidates)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(folder.Files, func(a, b *File) int { return strings.Compare(a.Path, b.Path) })
	folder.refuseDuplicates()
	return folder, nil
}

func (folder *Folder) readPython(ctx context.Context, reader dagfile.Reader, o dagfile.Options, files []*File) error {
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Path
	}
	result, err := reader.ReadBundled(ctx, o, folder.Dir, folder.Bundle, names)
	if err != nil {
		return err
	}
	folder.Airflow = result.Version
	folder.Warnings = append(folder.Warnings, result.Warnings...)
	for i, read := range result.Files {
		files[i].Notes, files[i].Warnings = read.Notes, read.Warnings
		files[i].define(read.DAGs, read.Err)
	}
	return nil
}

// define records the outcome of reading a file.
func (f *File) define(dags []schedule.DAG, err error) {
	if len(dags) > 0 {
		f.Status, f.DAGs = Runs, dags
	}
	f.Fail(err)
	for i := range dags {
		f.Names = append(f.Names, dags[i].Name)
		f.Fail(dags[i].Check())
	}
}

// Fail marks the file as Broken, unless err is nil.
func (f *File) Fail(err error) {
	if err != nil {
		f.Status, f.Reason = Broken, strings.TrimSpace(f.Reason+"\n"+err.Error())
	}
}

func (folder *Folder) refuseDuplicates() {
	first, reported := map[string]*File{}, map[string]bool{}
	for _, f := range folder.Files {
		for _, name := range f.Names {
			other := first[name]
			if other == nil {
				first[name] = f
				continue
			}
			err := fmt.Errorf("the DAG %s is defined in both %s and %s: rename one of them", name, other.Path, f.Path)
			f.Fail(err)
			if other != f && !reported[name] {
				other.Fail(err)
			}
			reported[name] = true
		}
	}
}

// With returns the files that have a status.
func (folder *Folder) With(status Status) []*File {
	return slices.DeleteFunc(slices.Clone(folder.Files), func(f *File) bool { return f.Status != status })
}

// ReadYAML reads a DAG in YAML with the scripts and the functions that it uses, in the language of its project.
func ReadYAML(path string) (*schedule.DAG, error) {
	text, err := charset.ReadFile(path)
	if err != nil {
		return nil, err
	}
	functions, err := python.Find(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	d, err := schedule.ParseIn(functions.Language(), path, text, func(name string) ([]byte, error) {
		return os.ReadFile(filepath.Join(filepath.Dir(path), name))
	})
	if err != nil {
		return nil, err
	}
	return d, functions.Attach(d)
}
