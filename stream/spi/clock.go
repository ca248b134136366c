package spi

// A Clocked is the Runner of an operator of dataflow.ClockedType. It is the head of its chain, and its Host is a
// ClockHost. It outlives its inputs until the clock stops.
type Clocked interface {
	Runner
	// AdvanceClock emits what has changed up to ClockHost.Clock. It is called before each barrier, with budget and done
	// as for Advance. No rows come until it is done.
	AdvanceClock(budget int) (done bool, err error)
	// DueAt reports whether AdvanceClock would have work at a time. It is not asked while the Runner is paused.
	DueAt(micros int64) (bool, error)
}

// A ClockHost is a Host that has the dataflow.Clock of its job.
type ClockHost interface {
	// Clock returns the time of the last barrier, or of the one that is being prepared, in microseconds.
	Clock() int64
}
