package driver

import (
	"context"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// CheckHistory returns why a new reader would miss records that an earlier one has read, or nil. read are the positions
// of that reader.
func (s Source) CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error {
	paths, err := s.ListSplits(ctx, env)
	if err != nil {
		return err
	}
	slices.Sort(paths)
	for _, st := range read {
		if _, exists := slices.BinarySearch(paths, st.Split); !exists {
			return spec.HistoryGap{Cause: "the file " + st.Split + ", which was read, is gone", Cure: "put it back"}
		}
	}
	return nil
}

// InputSize returns the number and the size of the files that there are.
func (s Source) InputSize(ctx context.Context, env spi.Env) (size spec.InputSize, err error) {
	found, err := s.list(ctx, env)
	for _, file := range found {
		size.Files, size.Bytes = size.Files+1, size.Bytes+file.size
	}
	return size, err
}
