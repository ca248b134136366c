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
	"github.com/weirstream/weir/schedule/dagfile"
)

// This file implements dagfile.Reader. For each folder it chooses between the installed Airflow and the stand-in.

// A Reader reads Airflow files with the Airflow package of an interpreter, or with the stand-in if it has none.
type Reader struct{}

// A reading is one call of a Reader, with its options.
type reading dagfile.Options

// Read implements dagfile.Reader.
func (Reader) Read(
	ctx context.Context, o dagfile.Options, dir string, files []string, private ...string,
) (*dagfile.Result, error) {
	result := new(dagfile.Result)
	listing, err := bundle.List(dir, bundle.Options{Keep: files, Private: append([]string{o.Secrets}, private...)})
	if err == nil {
		result.Warnings = listing.Warnings()
		result.Bundle, err = listing.Pack()
	}
	if err != nil {
		result.Warnings = []string{fmt.Sprintf("%s, because %v", withoutBundle, err)}
	}
	return result, reading(o).fill(ctx, result, dir, files)
}

// withoutBundle says what it means for a DAG of the stand-in to have no bundle.
const withoutBundle = "tasks get only the DAG file with the modules and templates that it names"

// ReadBundled implements dagfile.Reader.
func (Reader) ReadBundled(
	ctx context.Context, o dagfile.Options, dir string, b *bundle.Bundle, files []string,
) (*dagfile.Result, error) {
	result := &dagfile.Result{Bundle: b}
	return result, reading(o).fill(ctx, result, dir, files)
}

func (r reading) fill(ctx context.Context, result *dagfile.Result, dir string, files []string) (err error) {
	if strings.ContainsRune(r.Python, filepath.Separator) { // tasks run in another folder
		if r.Python, err = filepath.Abs(r.Python); err != nil {
			return err
		}
	}
	if !r.StandIn {
		if err := r.tryPackage(ctx, result, files); err != nil {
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

// tryPackage reads the files with the installed Airflow, and leaves result.Version empty if there is none. One that
// cannot be used is an error, because the stand-in would run the DAGs differently.
func (r reading) tryPackage(ctx context.Context, result *dagfile.Result, files []string) error {
	unusable := func(reason error) error {
		return fmt.Errorf("the installed Airflow cannot be used: %w; repair that, or choose Weir's stand-in for Airflow "+
			"with --stand-in, or with stand_in: true in a project", reason)
	}
	version, err := sdk.Installed(ctx, r.Python)
	if version != "" {
		if err := sdk.Supported(version); err != nil {
			return unusable(err)
		}
		if result.Bundle == nil {
			return unusable(fmt.Errorf("it needs the whole folder on the task managers, but %s",
				strings.Join(result.Warnings, "; ")))
		}
		result.Files, err = r.withPackage(ctx, result.Bundle, files)
	}
	if errors.Is(err, sdk.ErrBroken) {
		return unusable(err)
	}
	result.Version = version
	return err
}

func (r reading) withStandIn(ctx context.Context, dir string, files []string) []dagfile.File {
	all := make([]dagfile.File, len(files))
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
func (r reading) withPackage(ctx context.Context, b *bundle.Bundle, files []string) ([]dagfile.File, error) {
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
