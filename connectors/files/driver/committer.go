package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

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
	log     *slog.Logger
	// renaming has the pending files that existed when a try of the current commit began to rename them.
	renaming *sync.Map
}

// OpenCommitter opens the committer of a sink.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	s.Stores = s.Stores.Counting(ctx)
	cfg, err := s.readIn(env)
	if err != nil {
		return nil, err
	}
	c := committer{cfg: cfg, log: env.Log, renaming: new(sync.Map)}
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
	c.renaming.Clear()
	return fmt.Sprintf("%d files of %d rows", len(files), rows), nil
}

// NeedsCheckpoint implements spi.Idler.
func (c committer) NeedsCheckpoint() bool { return c.markers != nil && c.markers.due() }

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
	var mu sync.Mutex
	var missing []handle
	err := inParallel(ctx, limit, files, func(h handle) error {
		gone, err := c.publish(h)
		if gone {
			mu.Lock()
			defer mu.Unlock()
			missing = append(missing, h)
		}
		return err
	})
	if err == nil {
		err = c.reportMissing(missing)
	}
	if err != nil {
		return err
	}
	return inParallel(ctx, transfers, slices.Collect(maps.Keys(changed)), func(folder string) error {
		return c.cfg.disk.Sync(filepath.Join(c.cfg.folder, folder))
	})
}

// publish gives a file its name. It reports whether the file is in neither place, and not known to have been renamed.
func (c committer) publish(h handle) (missing bool, err error) {
	d, from, to := c.cfg.disk, filepath.Join(c.cfg.folder, h.From), filepath.Join(c.cfg.folder, h.To)
	if _, err := d.Stat(from); err == nil {
		c.renaming.Store(h.From, true)
	}
	if h.Whole {
		to, err = placeWhole(d, from, to)
	} else {
		err = d.Rename(from, to)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if _, err := d.Stat(to); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if _, left := d.Stat(from); !errors.Is(left, fs.ErrNotExist) {
		return false, cmp.Or(left, err) // the target's folder was removed, and the next try creates it
	}
	_, renamed := c.renaming.Load(h.From) // and a consumer has collected it since
	return !renamed, nil
}

// reportMissing stops the job once for files that were either collected or lost, which only its owner can tell.
// It leaves a note, by which the next run continues. The writers' Start removes the note.
func (c committer) reportMissing(missing []handle) error {
	var unreported []handle
	for _, h := range missing {
		note := filepath.Join(c.cfg.folder, h.From+".missing")
		_, err := c.cfg.disk.Stat(note)
		if errors.Is(err, fs.ErrNotExist) {
			unreported = append(unreported, h)
			err = cmp.Or(c.cfg.disk.MkdirAll(filepath.Dir(note)), write(c.cfg.disk, note, strings.NewReader(h.To)))
		}
		if err != nil {
			return err
		}
		c.log.Warn("a prepared file was collected or lost", "folder", c.cfg.folder, "file", h.To, "rows", h.Rows)
	}
	if unreported == nil {
		return nil
	}
	h := unreported[0]
	return fmt.Errorf("the file %s of %d rows that subtask %d prepared is gone, and %s is not there either "+
		"(missing files: %d, all in the job's log): if a consumer has collected it, run the job again, which "+
		"continues without it; otherwise first restore the file, or the sink's former path: %w",
		filepath.Join(c.cfg.folder, h.From), h.Rows, h.subtask, h.To, len(missing), spi.ErrStop)
}

// Close lets the disk go.
func (c committer) Close() error { return c.cfg.close() }
