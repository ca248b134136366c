package driver

import (
	"context"
	"fmt"
	"slices"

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
			return fmt.Errorf("the file %s, which was read, is gone: put it back", st.Split)
		}
	}
	return nil
}
