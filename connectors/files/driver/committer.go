package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A handle is one closed file that waits for its commit. Names are relative to the folder.
type handle struct {
	From string `json:"from"`
	To   string `json:"to"`
	Rows int64  `json:"rows"`
	// Whole tells that To is the name that a file had elsewhere: where it is taken, the file gets another.
	Whole bool `json:"whole,omitempty"`
	// End is that of the partition, if its folder gets a success file.
	End *int64 `json:"end,omitempty"`
	// Obsolete, in place of all other fields, names spooled rows that are in files now.
	Obsolete *segments `json:"obsolete,omitempty"`

	suffix  string
	subtask int
}

// A committer renames files.
type committer struct {
	cfg     *sinkConfig
	markers *markers // nil without success_file
}

// OpenCommitter opens the committer of a sink.
func (s Sink) OpenCommitter(_ context.Context, env spi.Env) (spi.Committer, error) {
	cfg, err := s.read(env.Connector)
	if err != nil {
		return nil, err
	}
	c := committer{cfg: cfg}
	if cfg.marker != "" {
		c.markers = &markers{cfg: cfg, env: env, subtasks: map[int]activity{}}
	}
	return c, nil
}

// Check has nothing to compare: files of later epochs have names of their own.
func (c committer) Check(context.Context, dataflow.Epoch) error { return nil }

// Commit gives the files of an epoch their names. It is idempotent.
func (c committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	var files []handle
	var obsolete []string
	rows := int64(0)
	for _, ch := range handles {
		if ch.Seq == spi.ProgressSeq {
			continue
		}
		h := handle{subtask: ch.Subtask}
		err := json.Unmarshal(ch.Data, &h)
		switch {
		case err == nil && h.Obsolete != nil && filepath.Dir(h.Obsolete.Name) == pendingFolder:
			for i := range h.Obsolete.Count {
				obsolete = append(obsolete, h.Obsolete.path(c.cfg.folder, i))
			}
		case err == nil && filepath.IsLocal(h.From) && filepath.IsLocal(h.To):
			files, rows = append(files, h), rows+h.Rows
		default:
			return "", fmt.Errorf("%s: a prepared file's handle is damaged: %q: %w", sinkWho, ch.Data, spi.ErrStop)
		}
	}
	err := c.publishAll(ctx, files)
	if err == nil {
		err = inParallel(ctx, transfers, obsolete, func(name string) error { return removeIfExists(c.cfg.disk, name) })
	}
	if err == nil && c.markers != nil {
		err = c.markers.commit(ctx, files, handles)
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: epoch %d: %w%s", sinkWho, epoch, err, cure(err))
	case files == nil:
		return "nothing to commit", nil
	}
	return fmt.Sprintf("%d files of %d rows", len(files), rows), nil
}

// inParallel calls f for each item until one call fails.
func inParallel[T any](ctx context.Context, limit int, items []T, f func(T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return f(item)
		})
	}
	return group.Wait()
}

func (c committer) publishAll(ctx context.Context, files []handle) error {
	limit, changed := transfers, map[string]bool{}
	for _, h := range files {
		if h.Whole {
			limit = 1 // files compete for names
		}
		folder := filepath.Dir(h.To)
		if folder != "." && !changed[folder] {
			if err := c.cfg.disk.MkdirAll(filepath.Join(c.cfg.folder, folder)); err != nil {
				return err
			}
		}
		for ; !changed[folder]; folder = filepath.Dir(folder) {
			changed[folder] = true
		}
	}
	if err := inParallel(ctx, limit, files, c.publish); err != nil {
		return err
	}
	return inParallel(ctx, transfers, slices.Collect(maps.Keys(changed)), func(folder string) error {
		return c.cfg.disk.Sync(filepath.Join(c.cfg.folder, folder))
	})
}

func (c committer) publish(h handle) (err error) {
	from, to := filepath.Join(c.cfg.folder, h.From), filepath.Join(c.cfg.folder, h.To)
	if h.Whole {
		to, err = placeWhole(c.cfg.disk, from, to)
	} else {
		err = c.cfg.disk.Rename(from, to)
	}
	if errors.Is(err, fs.ErrNotExist) {
		_, err = c.cfg.disk.Stat(to)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the file %s of %d rows that subtask %d prepared is gone, and %s is not there either: its rows are lost unless they are restored from a copy: %w", from, h.Rows, h.subtask, to, spi.ErrStop)
	}
	return err
}

// Close lets the disk go.
func (c committer) Close() error { return c.cfg.close() }
