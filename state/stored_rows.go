package state

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/sstable"
)

// This file reads sorted files without a manifest, for a search that must also see the files of aborted epochs.

// tableMagic ends every Pebble table.
const tableMagic = "\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3"

// maxTableBytes is far above the size of any file that a store writes.
const maxTableBytes = 2 << 30

// EachStoredRow calls visit for every entry of some concatenated sorted files, as the objects of a checkpoint have
// them. That includes superseded rows, tombstones and the bounds of drops. The slices are valid during the call.
func EachStoredRow(ctx context.Context, in io.Reader, visit func(key, value []byte)) error {
	buffered := bufio.NewReaderSize(in, 64<<10)
	var table []byte
	var cause error = io.ErrUnexpectedEOF
	for ctx.Err() == nil && len(table) <= maxTableBytes {
		piece, err := buffered.ReadSlice(tableMagic[len(tableMagic)-1])
		table = append(table, piece...)
		switch {
		case errors.Is(err, io.EOF) && len(table) == 0:
			return nil
		case errors.Is(err, io.EOF):
			return fmt.Errorf("state: its last %d bytes are no sorted file: %w", len(table), cause)
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return err
		case !bytes.HasSuffix(table, []byte(tableMagic)):
			continue
		}
		// A row may contain the magic number too. The footer before it is then invalid, and the file goes on.
		var r *sstable.Reader
		r, cause = sstable.NewMemReader(table, sstable.ReaderOptions{})
		if cause != nil {
			continue
		}
		if err := errors.Join(visitTable(ctx, r, visit), r.Close()); err != nil {
			return fmt.Errorf("state: reading a sorted file: %w", err)
		}
		table = table[:0]
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("state: no sorted file ends within %d bytes", maxTableBytes)
}

func visitTable(ctx context.Context, r *sstable.Reader, visit func(key, value []byte)) error {
	drops, err := dropsOf(ctx, r)
	if err != nil {
		return err
	}
	for _, d := range drops {
		visit(d.From, nil)
		visit(d.To, nil)
	}
	h := new(fileHead)
	h.iter, err = r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return err
	}
	more, err := h.step([]byte{})
	for ; more; more, err = h.step(nil) {
		visit(h.key, h.value)
	}
	return err
}
