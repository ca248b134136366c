package subtask

// This file estimates how many rows an operator can process within drainNanos. The subtask admits no more rows than
// that (inflight.go), so that a checkpoint barrier does not wait long behind them. Flink's buffer debloating has the
// same goal. For example, an operator that takes 100 ms for each row gets a limit of 3 rows.
//
// Invariant: the estimate is at least 1, and otherwise never exceeds the number of rows that were observed. It
// therefore starts at one row and at most doubles each time that many rows are processed, like the slow start of TCP.
// This matters because credit that was granted cannot be taken back.

// drainNanos is the time within which an operator should be able to process the rows that are queued for it.
const drainNanos = 300_000_000

// meterMemory bounds the time that a drainMeter remembers, in multiples of its span. Without the bound, the
// limit would grow very slowly after a long outage.
const meterMemory = 10

// A drainMeter keeps a decaying average of an operator's rate. It reads no clock. Its caller reports only the time in
// which the operator had rows to process.
type drainMeter struct {
	rows, nanos float64 // sums in which older observations weigh less
	pending     int64   // ns since the last observation that had rows
	fixed       int64   // ns that a call may cost however few rows it has
}

// wait records time in which the operator held rows and waited for an external system.
func (d *drainMeter) wait(nanos int64) { d.pending += nanos }

// observe records a call that completed the given number of rows in the given time.
func (d *drainMeter) observe(rows, nanos int64) {
	d.pending += nanos
	if rows == 0 {
		return
	}
	// A call with one row measures the fixed cost, and any faster call bounds it.
	if rows == 1 || nanos < d.fixed {
		d.fixed = nanos
	}
	span, took := d.span(), float64(d.pending)
	// The longer this observation took, the less the older ones weigh.
	keep := span / (span + took)
	d.rows, d.nanos, d.pending = d.rows*keep+float64(rows), d.nanos*keep+took, 0
	maxNanos := meterMemory * span
	if d.nanos > maxNanos {
		d.rows, d.nanos = d.rows*maxNanos/d.nanos, maxNanos
	}
}

// span is the time that the limit stands for. It allows for two calls with a single row. Otherwise an operator
// that takes long for a batch of any size would never be offered a second row.
func (d *drainMeter) span() float64 { return float64(max(drainNanos, 2*d.fixed)) }

// limit returns the estimate, which is at least 1.
func (d *drainMeter) limit() float64 {
	span := d.span()
	return max(1, d.rows*span/max(span, d.nanos))
}

// perSecond returns the rate in rows, or 0 if too little time was observed to tell.
func (d *drainMeter) perSecond() float64 {
	if d.nanos < drainNanos/6 {
		return 0
	}
	return d.rows / d.nanos * 1e9
}
