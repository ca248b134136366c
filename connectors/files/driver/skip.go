package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// The offset by which a user skips a record of a file is its line number, because that is what failure messages
// and editors show. A record that spans lines is skipped as a whole by any of them.

// ListSplits implements spi.Skipper.
func (s Source) ListSplits(ctx context.Context, env spi.Env) (paths []string, err error) {
	found, err := s.list(ctx, env)
	for _, file := range found {
		paths = append(paths, file.path)
	}
	return paths, err
}

// list returns the files that a new reader would find.
func (s Source) list(ctx context.Context, env spi.Env) (files []*split, err error) {
	err = s.withListing(ctx, env, func(_ *reader, found []*split) error {
		files = found
		return nil
	})
	return files, err
}

// withListing calls use with those files, and with a reader that can open them.
func (s Source) withListing(ctx context.Context, env spi.Env, use func(*reader, []*split) error) error {
	o, err := option.Read(sourceWho, sourceOptions, env.Connector.Options, nil)
	if err != nil {
		return err
	}
	r := &reader{env: env, named: o.Named(), watch: o.Span("watch_interval")}
	if r.disk, r.path, err = s.placeOf(o); err != nil {
		return err
	}
	r.pattern = r.whole(r.path)
	found, err := r.search(ctx, skipList{})
	if err == nil {
		err = use(r, found)
	}
	return errors.Join(err, r.closePlace())
}

// Passed implements spi.Skipper.
func (Source) Passed(at dataflow.SplitState, line int64) (bool, error) {
	if line < 1 {
		return false, fmt.Errorf("there is no line %d: the offset in a file is the line number, which starts at 1", line)
	}
	if at.Position == nil {
		return false, nil
	}
	var p position
	if err := json.Unmarshal(at.Position, &p); err != nil {
		return false, fmt.Errorf("%s: restored state of split %q is damaged: %q", sourceWho, at.Split, at.Position)
	}
	if p.Done && !p.More { // a file that is watched may still grow
		return true, nil
	}
	return line < p.Line, nil
}

// skips reports whether a user has named a record of a chunk, which follows a number of lines.
func (r *reader) skips(h *chunk, lines int64, record []byte) bool {
	return r.env.Skips.Any() && r.skip(h, lines+1, lines+1+count(record, h.rows.form.End), record)
}

// skip is spi.Env.Skip, which logs the record unless that is of an erased person.
func (r *reader) skip(h *chunk, first, last int64, record []byte) bool {
	return r.env.Skip(h.path, first, last, r.filter.Loggable(h.recordAt(first, h.at), record))
}
