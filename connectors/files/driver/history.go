package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// CheckRead returns a spec.HistoryGap unless each file that was read is provably still there with the same records.
// For a source that ends, it need only be there: its input is what the files have when it starts, and a rebuild is how
// users load a replaced file.
func (s Source) CheckRead(ctx context.Context, env spi.Env, earlier spec.EarlierRead) error {
	return s.withListing(ctx, env, func(r *reader, found []*split) error {
		files := make(map[string]*split, len(found))
		for _, f := range found {
			files[f.path] = f
		}
		for _, st := range earlier.Positions {
			var p position
			if err := json.Unmarshal(st.Position, &p); err != nil {
				return fmt.Errorf("%s: restored state of split %q is damaged: %q", sourceWho, st.Split, st.Position)
			}
			f, file := files[st.Split], "the file "+st.Split+", which was read, "
			if f == nil {
				return spec.HistoryGap{Cause: file + "is gone", Cure: "put it back"}
			}
			if spec.Ends(s, env.Connector) {
				continue
			}
			same, err := r.hasRecordsOf(f, p, earlier.Micros)
			if err != nil {
				return fmt.Errorf("%s: %w", sourceWho, err)
			}
			if !same {
				return spec.HistoryGap{Cause: file + "may have been overwritten since"}
			}
		}
		return nil
	})
}

// hasRecordsOf reports whether a listed file is known to have the records up to a position of a checkpoint.
func (r *reader) hasRecordsOf(f *split, p position, checkpointMicros int64) (bool, error) {
	switch now := f.stamp; {
	case p.Resent:
		return false, nil
	case p.Next == 0 && (!p.Done || p.Size == 0): // nothing of it was read
		return true, nil
	case now.size < p.Size:
		return false, nil
	case now.size > p.Size:
		if !p.More || r.replaced(f.path, p.id()) {
			return false, nil
		}
		return r.hasMark(f.path, p)
	case p.Tag != 0:
		return now.tag == p.Tag, nil
	case p.Listed != 0:
		return now.mod == p.Listed, nil
	}
	return f.stamp.mod != 0 && f.stamp.mod <= checkpointMicros, nil // the position has no stamp
}

// hasMark reports whether a file that has grown still has the last bytes that were read, which is also the test of its
// reader. It is false for a file whose text is not its bytes, such as a compressed one.
func (r *reader) hasMark(path string, p position) (bool, error) {
	if p.Of == 0 || p.Next > p.Size || p.Next < int64(p.Of) {
		return false, nil
	}
	file, err := r.disk.Open(path)
	if err != nil {
		return false, err
	}
	last := make([]byte, p.Of)
	_, err = file.ReadAt(last, p.Next-int64(p.Of))
	return endOf(last) == mark{p.Of, p.Sum}, errors.Join(err, file.Close())
}

// InputSize returns the number and the size of the files that there are.
func (s Source) InputSize(ctx context.Context, env spi.Env) (size spec.InputSize, err error) {
	found, err := s.list(ctx, env)
	for _, file := range found {
		size.Files, size.Bytes = size.Files+1, size.Bytes+file.size
	}
	return size, err
}
