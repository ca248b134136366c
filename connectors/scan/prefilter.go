package scan

import "github.com/weirstream/weir/deltalake/column"

// A Prefilter is a condition that the only consumer of a scan's rows applies. The scan may use it to drop JSON records
// before it copies their other strings and makes rows of them. It still checks every field, and reads every event time.
type Prefilter struct {
	Reads []bool // by column of the scan's Schema; none is metadata
	// Keep returns the rows that pass, in ascending order. It is called concurrently, and the batch may have further
	// columns. After an error all rows are emitted, so that the consumer finds those at fault.
	Keep func(*column.Batch) ([]int32, error)
}

const (
	// fewestPrefiltered is the number of records below which evaluating the condition twice costs more than it saves.
	fewestPrefiltered = 32
	// prefilterPause is the number of batches that are not filtered after one of which more than half was kept.
	prefilterPause = 31
)

// startPrefilter reports whether the next batch, of n records, is filtered. Then finishPrefilter must follow.
func (d *decoder[T]) startPrefilter(n int) bool {
	if d.scan.Prefilter == nil || d.json == nil || d.scan.rejectsUntimed() || n < fewestPrefiltered {
		return false
	}
	if d.pause > 0 {
		d.pause--
		return false
	}
	d.part(allColumns, false).json.Defer(d.scan.Prefilter.Reads, n)
	return true
}

// finishPrefilter chooses the rows to emit, and completes them.
func (d *decoder[T]) finishPrefilter(out *decoded) {
	if out.rejected == nil {
		kept, err := d.scan.Prefilter.Keep(out.batch)
		out.kept, out.filtered = kept, err == nil
	}
	if !out.filtered {
		out.kept = make([]int32, out.batch.Len)
		for i := range out.kept {
			out.kept[i] = int32(i)
		}
	}
	if len(out.kept) > out.batch.Len/2 {
		d.pause = prefilterPause
	}
	d.part(allColumns, false).json.Complete(out.batch, out.kept)
}
