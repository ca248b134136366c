package packs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file finds and opens the code of a job on one node, like Flink's BLOB cache. A job is either linked into the
// program and known by its name, or it is a pack, a file with its code.
//
// A pack is stored as CHECKSUM.wj, and the Raft log records that checksum. Keep and fetch verify a copy before they
// return it, and replace or refuse a damaged one. So whoever can write to the checkpoint store cannot substitute other
// code for a pack.

// Build is a job's build function.
type Build func(*stream.Graph) error

// A Loader opens linked jobs by name and packs by path.
type Loader struct {
	Linked map[string]Build // the jobs that are linked into this program
	Dir    string           // the node's data folder, which has the packs in its folder packs
	Code   pack.Loader      // unpacks and opens the code in a pack

	remote func(pack string) (string, error) // fetches a pack that another process has kept; nil if all are local
	pruner pruner
}

// FetchFrom makes the loader download missing packs, and the executables of weir that they need, from a store. It must
// be called before the loader is used concurrently.
func (l *Loader) FetchFrom(ctx context.Context, store objstore.Store) {
	l.remote = func(kept string) (string, error) { return l.fetch(ctx, store, kept) }
	l.Code.Fetch = executableFetcher(store)
}

// localPath returns where this node has, or would have, the pack with the base name of a path.
func (l *Loader) localPath(name string) string {
	return filepath.Join(l.Dir, "packs", filepath.Base(name))
}

// Find returns the local path of a pack. After FetchFrom, it downloads a pack that is missing.
func (l *Loader) Find(name string) (string, error) {
	if l.remote == nil {
		return l.existingPath(name), nil
	}
	return l.remote(name)
}

// existingPath returns path, or the pack's place in the current data folder if path does not exist. The data folder may
// have been moved since the path was recorded.
func (l *Loader) existingPath(path string) string {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return l.localPath(path)
	}
	return path
}

// Command returns the command that starts the process of a job. It returns nil if Load can build the job in this
// process.
func (l *Loader) Command(name string) ([]string, error) {
	if l.Linked[name] != nil {
		return nil, nil
	}
	path, err := l.Find(name)
	if err != nil {
		return nil, err
	}
	return l.Code.Command(path)
}

// Load builds a job in this process.
func (l *Loader) Load(name string, params map[string]string) (spi.Job, error) {
	b := l.Linked[name]
	if b != nil {
		return stream.Build(params, b)
	}
	path, err := l.Find(name)
	if err != nil {
		return nil, err
	}
	return l.Code.Load(path, params)
}

// IsText reports whether a name is that of the pack of a flow or an SQL job, or of a pack that cannot be opened.
func (l *Loader) IsText(name string) bool {
	if l.Linked[name] != nil {
		return false
	}
	path, err := l.Find(name)
	if err != nil {
		return true
	}
	m, err := pack.Peek(path)
	return err != nil || m.IsText()
}

// Replaces reports whether the second pack is an upgrade of the first. Both must be built from the same package, and
// either their code differs or this program cannot load the first.
func (l *Loader) Replaces(first, second string) bool {
	first, err := l.Find(first)
	if err != nil {
		return false
	}
	old, err := pack.Open(first)
	now, nerr := pack.Open(second)
	if err != nil || nerr != nil || old.Package != now.Package {
		return false
	}
	return old.Kind != now.Kind || !maps.Equal(old.Code, now.Code) || !l.Code.Loads(old)
}

// Describe builds the job of a submission, in a separate process if the job needs one. It sets the graph of the
// submission, and the function that checks whether the job can restore some state.
func (l *Loader) Describe(ctx context.Context, s *jobmanager.Submission) error {
	command, err := l.Command(s.Pack)
	if err != nil {
		return err
	}
	params := s.Params
	if command != nil {
		a, err := pack.DescribeApart(ctx, command, params)
		if err != nil {
			return err
		}
		s.Graph = a.Graph
		s.CheckStates = func(old []dataflow.StateInfo) error {
			return pack.CheckApart(context.Background(), command, params, old)
		}
		return nil
	}
	job, err := l.Load(s.Pack, params)
	if err != nil {
		return err
	}
	s.Graph, err = pack.Describe(job)
	s.CheckStates = func(old []dataflow.StateInfo) error { return pack.CheckStates(job, old) }
	return err
}

// Keep copies a pack with the checksum sum into the data folder, where restarts find it, and returns the new path. An
// existing copy is replaced if it is damaged.
func (l *Loader) Keep(path, sum string) (string, error) {
	l.pruner.markUsed(sum)
	kept := l.localPath(sum + pack.Suffix)
	if l.Code.Verify(kept, sum) == nil {
		return kept, nil
	}
	if err := pack.Verify(path, sum); err != nil {
		return "", fmt.Errorf("the pack is damaged: %w: build it again", err)
	}
	src, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer src.Close()
	return kept, api.Wrap(api.Internal, pack.WriteWhole(kept, src, 0o600))
}

// fetch returns the path of a verified local copy of a pack, which it downloads if necessary. Only the base name of
// kept matters, because the path may be that of another machine.
func (l *Loader) fetch(ctx context.Context, store objstore.Store, kept string) (string, error) {
	name := filepath.Base(kept)
	local, sum := l.localPath(name), ChecksumOf(name)
	l.pruner.markUsed(sum)
	if l.Code.Verify(local, sum) == nil {
		return local, nil
	}
	r, _, err := store.Get(ctx, Folder+name)
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", name, err)
	}
	if err := errors.Join(pack.WriteWhole(local, r, 0o600), r.Close()); err != nil {
		return "", err
	}
	if err := l.Code.Verify(local, sum); err != nil {
		return "", fmt.Errorf("%s in the checkpoint store is damaged: %w: put the pack there that weir build made", Folder+name, errors.Join(err, os.Remove(local)))
	}
	return local, nil
}

// Relocate returns the current path of a pack that Keep returned earlier, in case the data folder has been moved.
func (l *Loader) Relocate(kept string) string {
	local := l.localPath(kept)
	if _, err := os.Stat(local); err != nil {
		return kept
	}
	return local
}
