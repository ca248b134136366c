package airflow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/schedule/bundle"
)

// A Reader reads Airflow files with the Airflow package of an interpreter, or with the stand-in if it has none that
// Weir can use.
type Reader struct {
	Python   string // python3
	Airflow2 bool   // dates and defaults have the meaning of Airflow 2
	StandIn  bool   // use the stand-in even if Airflow is installed
	Secrets  string // the folder with the variables and connections that files ask for while they are read
}

// A Result is what a Reader found in some files of one folder.
type Result struct {
	Version  string         // of Airflow; empty for the stand-in
	Bundle   *bundle.Bundle // nil if the stand-in read the files and the folder cannot be shipped
	Files    []sdk.File     // in the order of the request; a helper module has neither DAGs nor an error
	Warnings []string       // about the folder and the interpreter
}

// MightDefineDAG is the test by which Airflow's safe mode chooses the Python files to import.
func MightDefineDAG(text []byte) bool {
	text = bytes.ToLower(text)
	return bytes.Contains(text, []byte("airflow")) && (bytes.Contains(text, []byte("dag")) || bytes.Contains(text, []byte("asset")))
}

// Read bundles the folder dir and reads some of its files, whose names are relative to it and have slashes. The bundle
// has these files even if they are ignored, and never has the paths in private.
func (r Reader) Read(ctx context.Context, dir string, files []string, private ...string) (*Result, error) {
	result := new(Result)
	listing, err := bundle.List(dir, bundle.Options{Keep: files, Private: append([]string{r.Secrets}, private...)})
	if err == nil {
		result.Warnings = listing.Warnings()
		result.Bundle, err = listing.Pack()
	}
	if err != nil {
		result.Warnings = []string{fmt.Sprintf("%s, because %v", WithoutBundle, err)}
	}
	return result, r.fill(ctx, result, dir, files)
}

// WithoutBundle says what it means for a DAG of the stand-in to have no bundle.
const WithoutBundle = "tasks get only the DAG file with the modules and templates that it names"

// ReadBundled is Read for a folder whose bundle the caller has made.
func (r Reader) ReadBundled(ctx context.Context, dir string, b *bundle.Bundle, files []string) (*Result, error) {
	result := &Result{Bundle: b}
	return result, r.fill(ctx, result, dir, files)
}

func (r Reader) fill(ctx context.Context, result *Result, dir string, files []string) (err error) {
	if strings.ContainsRune(r.Python, filepath.Separator) { // tasks run in another folder
		if r.Python, err = filepath.Abs(r.Python); err != nil {
			return err
		}
	}
	if !r.StandIn {
		if err := r.tryPackage(ctx, result, dir, files); err != nil {
			return err
		}
	}
	if result.Version == "" {
		result.Files = r.withStandIn(ctx, dir, files)
	}
	for _, f := range result.Files {
		for i := 0; result.Bundle != nil && i < len(f.DAGs); i++ {
			f.DAGs[i].Bundle = result.Bundle.Hash
		}
	}
	return ctx.Err()
}

// usesStandIn starts the warning about an Airflow that is installed and not used.
const usesStandIn = "Weir uses its stand-in for Airflow (--stand-in, or stand_in: true in a project), because "

// tryPackage reads the files with the installed Airflow. If there is none that works, it leaves result.Version empty:
// what an interpreter has installed must not stop a file that the stand-in can run.
func (r Reader) tryPackage(ctx context.Context, result *Result, dir string, files []string) error {
	warn := func(reason string) error {
		result.Warnings = append(result.Warnings, usesStandIn+reason)
		return nil
	}
	version, err := sdk.Installed(ctx, r.Python)
	if version != "" {
		if err := sdk.Supported(version); err != nil {
			return warn(err.Error())
		}
		if result.Bundle == nil {
			return warn("Airflow " + version + " needs the whole folder on the task managers")
		}
		result.Files, err = r.withPackage(ctx, result.Bundle, files)
	}
	if errors.Is(err, sdk.ErrBroken) {
		return warn(err.Error())
	}
	result.Version = version
	for i, f := range result.Files {
		if !f.LacksProvider {
			continue
		}
		other := r.withStandIn(ctx, dir, []string{f.Path})[0]
		if len(other.DAGs) > 0 {
			other.Warnings = append(other.Warnings, usesStandIn+"a provider is missing: "+f.Err.Error())
			result.Files[i] = other
		}
	}
	return err
}

func (r Reader) withStandIn(ctx context.Context, dir string, files []string) []sdk.File {
	all := make([]sdk.File, len(files))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, name := range files {
		group.Go(func() error {
			all[i].Path = name
			file := filepath.Join(dir, filepath.FromSlash(name))
			all[i].DAGs, all[i].Warnings, all[i].Err = describeIn(ctx, r.Python, dir, file, r.Airflow2)
			if all[i].Err != nil && all[i].Err.Error() == NoDAG(name).Error() {
				all[i].Err = nil
			}
			return nil
		})
	}
	_ = group.Wait() // each file has its own error
	return all
}

// NoDAG is the error for a file that was expected to define a DAG. The stand-in reports it in the same words.
func NoDAG(file string) error {
	return fmt.Errorf("%s: there is no DAG with tasks in it", filepath.Base(file))
}

// withPackage parses an unpacked copy of the bundle. A file that needs something which is not shipped then fails here,
// and not in its first run.
func (r Reader) withPackage(ctx context.Context, b *bundle.Bundle, files []string) ([]sdk.File, error) {
	private, err := os.MkdirTemp("", "weir-dags-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(private)
	dir := filepath.Join(private, "dags")
	if err := bundle.Unpack(bytes.NewReader(b.Archive), b.Hash, dir); err != nil {
		return nil, err
	}
	all, err := sdk.Parse(ctx, sdk.Options{Python: cmp.Or(r.Python, "python3"), Folder: dir, Airflow2: r.Airflow2, Secrets: r.Secrets}, files)
	relative := strings.NewReplacer(dir+string(filepath.Separator), "", dir, ".")
	for i := range all {
		f := &all[i]
		if f.Err != nil {
			f.Err = errors.New(relative.Replace(f.Err.Error()))
		}
		for j := range f.DAGs {
			relocate(&f.DAGs[j], relative)
		}
	}
	return all, err
}

// relocate takes the temporary folder out of the texts that are shown of a DAG, so that equal files give equal DAGs.
func relocate(d *schedule.DAG, relative *strings.Replacer) {
	d.Description = relative.Replace(d.Description)
	for name, value := range d.Parameters {
		d.Parameters[name] = relative.Replace(value)
	}
}
