package catalog

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/clock"
)

// Processes that change partitions at once lose no change, also across snapshots, and the log stays short.
func TestRacingPartitionChanges(t *testing.T) {
	t.Parallel()
	lake, e := t.TempDir(), &Entry{Database: "d", Name: "t"}
	process := func() *Catalog {
		c, err := Open(t.Context(), lake, clock.Wall())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	var writers sync.WaitGroup
	for w := range 3 {
		c := process()
		part := func(n int) []Partition {
			return []Partition{{Values: []string{fmt.Sprint(w), fmt.Sprint(n)}, Format: json.RawMessage(fmt.Sprint(w))}}
		}
		writers.Go(func() {
			for n := range 45 {
				if err := c.ChangePartitions(t.Context(), e, func(PartitionLookup) (_, _ []Partition, _ error) { return part(n - 40), part(n), nil }); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	c := process()
	all, err := c.Partitions(t.Context(), e, nil)
	if err != nil || len(all) != 3*40 {
		t.Errorf("got %d partitions, %v", len(all), err)
	}
	for _, p := range all {
		if string(p.Format) != p.Values[0] {
			t.Errorf("%v has the format %s", p.Values, p.Format)
		}
	}
	if files, err := c.partitionFiles(t.Context(), e); err != nil || len(files) > 2*snapshotEvery {
		t.Errorf("the log has %d files, %v", len(files), err)
	}
}
