package state

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file changes the key groups of an open store. Excise gives some up, and Own followed by Restore takes some over.
// Neither rewrites any rows.
//
// Invariant: a store always owns one contiguous range, so key groups are added and removed only at its ends. After
// Excise, neither reads nor the files of a checkpoint yield a row of the removed groups.

// Excise gives up the first or the last of the owned key groups. Their rows disappear from the store and from Files.
// WriteEpoch must not get rows of them afterwards, unless the store takes them over again.
func (s *Store) Excise(ctx context.Context, gone dataflow.KeyGroups) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	owned := s.groups
	s.mu.Unlock()
	left := owned
	switch {
	case gone.Len() <= 0 || gone.Intersect(owned) != gone:
		return fmt.Errorf("state: cannot give up key groups %v of %v", gone, owned)
	case gone.From == owned.From:
		left.From = gone.To
	case gone.To == owned.To:
		left.To = gone.From
	default:
		return fmt.Errorf("state: key groups %v are in the midst of %v: a store owns one range", gone, owned)
	}
	// The rows are hidden by ingesting a range tombstone. pebble.DB.Excise is not usable in version 2.1.7: it gives the
	// rest of an external file a loose bound with sequence number 0. A range tombstone that begins there then fails an
	// assertion in the table statistics, which ends the process.
	s.mu.Lock()
	run := s.newRunWriter(s.epoch)
	s.mu.Unlock()
	run.drops = []spi.Span{{From: groupKey(gone.From), To: groupKey(gone.To)}}
	files, err := run.finish()
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		err = s.ingestOwnFiles(files)
	}
	if err != nil {
		run.abort()
		return fmt.Errorf("state: giving up key groups %v: %w", gone, err)
	}
	s.mu.Lock()
	// Only Pebble needs the tombstone. The chain is clipped instead.
	s.ownedFiles[files[0].Local] = struct{}{}
	s.groups = left
	s.chain = clip(s.chain, left)
	s.presence.clear(gone)
	s.mu.Unlock()
	return nil
}

// Own adds adjacent key groups to the owned ones. The caller then restores their rows with Restore.
func (s *Store) Own(more dataflow.KeyGroups) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch g := s.groups; {
	case more.Len() <= 0 || more.From < 0 || more.To > s.opts.Total:
		return fmt.Errorf("state: key groups %v are not within [0,%d)", more, s.opts.Total)
	case g.Len() == 0:
		s.groups = more
	case more.From == g.To:
		s.groups.To = more.To
	case more.To == g.From:
		s.groups.From = more.From
	default:
		return fmt.Errorf("state: key groups %v are not next to %v: a store owns one range", more, g)
	}
	return nil
}
