package kernel

import "github.com/weirstream/weir/stream/spi"

// The counters of an operator that knows some answers without a call.
const (
	CacheHits   = "cache_hits_total"
	CacheMisses = "cache_misses_total"
)

// knownCalls is calls for which some answers are at hand: those leave at once.
type knownCalls[In, Out any] struct {
	*calls[In, Out]
	known func(row In, now int64) (Out, bool)
}

// NewKnownCalls returns the operator. known is asked first for each row, on the subtask's turn, with
// the processing time.
func NewKnownCalls[In, Out any](spec CallSpec[In, Out], known func(row In, now int64) (Out, bool)) spi.Runner {
	return &knownCalls[In, Out]{NewCalls(spec).(*calls[In, Out]), known}
}

// Step implements spi.Runner.
func (c *knownCalls[In, Out]) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := batch.(*Rows[In])
	room, now, hits := c.out.Room(c.H), c.H.Now(), 0
	i := from
	for ; i < len(in.Values) && room > 0 && c.Room() > 0; i++ {
		var answer Out
		var ok bool
		if c.free() > 0 { // beyond the capacity, a row can only be queued for a call
			answer, ok = c.known(in.Values[i], now)
		}
		x := call[In, Out]{row: in.Values[i], time: in.Meta.Times[i], change: in.Meta.Change(i), place: in.Meta.Place}
		if ok {
			hits++
		}
		if ok && (!c.spec.Ordered || len(c.under) == 0) {
			room--
			c.out.rows.(*Rows[Out]).Add(answer, x.time)
			c.out.mark(c.out.len()-1, x.change)
			continue
		}
		waits := x
		if waits.mark = c.H.Watermark(); !ok {
			c.start(&waits)
			continue
		}
		// It leaves behind the call that it waits for.
		waits.answer, waits.back = answer, true
		c.under, c.open = append(c.under, &waits), c.open+1
	}
	c.out.Flush(c.H)
	c.H.Count(CacheHits, int64(hits))
	c.H.Count(CacheMisses, int64(i-from-hits))
	return i - from, nil
}
