package sqljob

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/files/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/streaming"
)

// sampleTimeout bounds the listing and reading for one read_files.
const sampleTimeout = 2 * time.Minute

// SampleFiles returns a sampler that reads with the rights of this process, and each path once. Relative paths start
// in dir. It is not safe for concurrent use.
func SampleFiles(ctx context.Context, connectors *spec.Registry, dir string) streaming.FileSampler {
	sample := func(f pipeline.Files) (streaming.FileSample, error) {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		if !filepath.IsAbs(f.Path) && !strings.Contains(f.Path, "://") {
			f.Path = filepath.Join(dir, f.Path)
		}
		options := f.Options()
		options["path"] = f.Path
		if f.OnlyFolders {
			f.Format = driver.OnlyFolders
		}
		found, err := driver.Source{Stores: connectors.LakeStores()}.Infer(ctx, f.Format, options)
		return streaming.FileSample(found), err
	}
	known := map[pipeline.Files]func() (streaming.FileSample, error){}
	return func(f pipeline.Files) (streaming.FileSample, error) {
		if known[f] == nil {
			known[f] = sync.OnceValues(func() (streaming.FileSample, error) { return sample(f) })
		}
		return known[f]()
	}
}

// An UnavailableError says that no mistake was found in a pipeline, but that it cannot be planned here. Files, the
// columns of tables or the values of parameters are missing.
type UnavailableError struct {
	flowjob.Faults
	Parameters bool // some of the faults are about these
}

// Unwrap returns the faults.
func (e *UnavailableError) Unwrap() error { return e.Faults }

// compileError returns the mistakes of a file, or an *UnavailableError if it has none.
func compileError(path string, all []*syntax.Error) error {
	mistakes := slices.DeleteFunc(slices.Clone(all), func(e *syntax.Error) bool { return e.Code == pipeline.Unavailable })
	if len(mistakes) > 0 {
		return faults(path, mistakes)
	}
	parameters := slices.ContainsFunc(all, func(e *syntax.Error) bool { return e.Name != "" })
	return &UnavailableError{faults(path, all), parameters}
}
