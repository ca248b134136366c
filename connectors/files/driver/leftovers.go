package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// The ends of the names of spools. Earlier releases wrote segments without a seal.
const sealedSpool, anySpool = ".sealed.spool", ".spool"

// leftovers are the files of former attempts in the pending folder for which a subtask is responsible.
type leftovers struct {
	spools map[string][]int // the numbers of the segments of each
	files  []string         // all others
}

// Start deals with what former attempts left, after everything that a manifest names was renamed. Spooled rows of
// complete checkpoints go into the next one, and the rest is removed.
func (w *writer) Start(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { interrupt(w.cfg.disk) })()
	left, err := w.findLeftovers()
	if err == nil {
		err = w.recoverLeftovers(ctx, left)
	}
	if err != nil {
		return fmt.Errorf("%s: %w%s", sinkWho, err, cure(err))
	}
	return nil
}

// findLeftovers passes over the files of later attempts, which are those of a cluster that has taken the pipeline over.
func (w *writer) findLeftovers() (leftovers, error) {
	left := leftovers{spools: map[string][]int{}}
	entries, err := w.cfg.disk.Find(filepath.Join(w.cfg.folder, pendingFolder))
	prefix := strings.TrimSuffix(pendingStem(w.env.Pipeline, w.env.Operator, 0), "0~")
	for _, e := range entries {
		name := e.info.Name()
		rest, ok := strings.CutPrefix(name, prefix)
		index, rest, _ := strings.Cut(rest, "~")
		n, err := strconv.Atoi(index)
		if !ok || err != nil || n%w.env.Parallelism != w.env.Index {
			continue
		}
		attempt, _, _ := strings.Cut(rest, "~") // older versions wrote none
		a, err := strconv.Atoi(attempt)
		later := err == nil && a > int(w.env.Attempt)
		_, number, _ := strings.Cut(rest, anySpool+"-")
		segment, err := strconv.Atoi(number)
		switch {
		case err == nil && (!later || w.newPipeline()):
			spool := filepath.Join(pendingFolder, strings.TrimSuffix(name, "-"+number))
			left.spools[spool] = append(left.spools[spool], segment)
		case !later:
			left.files = append(left.files, e.name)
		}
	}
	return left, err
}

// newPipeline reports whether any leftovers are those of a pipeline whose history is gone.
func (w *writer) newPipeline() bool { return w.env.Attempt == 1 && !w.resumes }

// completeUntil returns the last epoch whose rows in a spool would be lost with it. With 0, the job reads all rows
// again that the restored checkpoint does not have.
func (w *writer) completeUntil(spool string) dataflow.Epoch {
	if w.newPipeline() || !w.resumes && !strings.HasSuffix(spool, sealedSpool) {
		return math.MaxInt64
	}
	return w.env.Abandoned
}

func (w *writer) recoverLeftovers(ctx context.Context, left leftovers) error {
	var work []func() error
	restore, unpublished := slices.Clone(w.restored), len(left.files) > 0
	for _, name := range slices.Sorted(maps.Keys(left.spools)) {
		numbers := slices.Sorted(slices.Values(left.spools[name]))
		kept := segments{Name: name}
		i := slices.IndexFunc(restore, func(h *heldRows) bool { return h.Name == name })
		if i >= 0 {
			kept.Count = restore[i].Count
		}
		whole := numbers[len(numbers)-1] == len(numbers)-1 // otherwise a commit was deleting it
		if until := w.completeUntil(name); until > 0 && whole && len(numbers) > kept.Count {
			kept.Count = len(numbers)
			restore = slices.DeleteFunc(restore, func(h *heldRows) bool { return h.Name == name })
			work = append(work, func() error { return w.adopt(kept, until, unpublished) })
		}
		for _, n := range numbers {
			if n >= kept.Count {
				left.files = append(left.files, kept.path(w.cfg.folder, n))
			}
		}
	}
	for _, held := range restore {
		work = append(work, func() error { return w.files.restore(held) })
	}
	err := inParallel(ctx, 1, left.files, func(name string) error { return removeIfExists(w.cfg.disk, name) })
	if err != nil {
		return err
	}
	for _, run := range work {
		w.enqueue(command{run: run})
	}
	return nil
}

// adopt writes the rows that an abandoned spool had at an epoch to files. unpublished says that its attempt also left
// closed files: the last segment's word that rows are in a file is then not trusted, unless its epoch is known.
func (w *writer) adopt(from segments, until dataflow.Epoch, unpublished bool) error {
	s := &w.files.spool
	s.segments = from
	var size, committed int64
	var seal *segmentSeal
	for i := range from.Count {
		if err := s.loadSegment(w.cfg.disk, w.cfg.folder, i); err != nil {
			return err
		}
		last := i == from.Count-1
		next, err := s.sealAfter(size)
		torn := errors.Is(err, io.EOF) || errors.Is(err, spi.ErrStop) ||
			err == nil && next == nil && strings.HasSuffix(from.Name, sealedSpool)
		if torn && last || next != nil && next.Epoch > until { // its checkpoint was never complete
			break
		}
		if err != nil {
			return err
		}
		size, seal = s.size, next
		if !last || !unpublished || seal != nil && until == w.env.Abandoned {
			committed = size
		}
	}
	format := w.cfg.fileFormat
	if seal != nil {
		format = seal.fileFormat
	} else if size > 0 {
		rows, err := s.batch(0)
		if err != nil {
			return err
		}
		if sameColumns(rows.Schema, lineSchema) == columnar(format.Format) || format.Format == wholeFormat {
			return fmt.Errorf("an earlier job left rows of another format in %s-*: run the job once with that format, "+
				"which publishes them, or delete those files: %w", filepath.Join(w.cfg.folder, from.Name), spi.ErrStop)
		}
	}
	if size > 0 {
		w.env.Log.Warn("publishing rows that an earlier job had buffered", "folder", w.cfg.folder, "spool", from.Name)
	}
	return w.files.rollSpool(size, format, committed)
}

// sealAfter checks the entries from an offset on, and returns the seal of the last one, or nil.
func (s *spool) sealAfter(at int64) (seal *segmentSeal, err error) {
	for at < s.size && err == nil {
		var head entryHead
		head, _, at, err = s.read(at)
		seal = head.Seal
	}
	return seal, err
}
