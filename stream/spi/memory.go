package spi

// A Surveyor is a Runner of keyed state whose Memory is an estimate from averages, which misses keys that keep growing.
type Surveyor interface {
	Runner
	// Survey samples the state between two calls. It returns the bytes that Memory leaves out: spillable ones, and those
	// that very large keys need to be changed and written. Under pressure it measures those keys exactly, and makes
	// Memory include the spillable bytes, so that they are evicted.
	Survey(pressure bool) (spillable, pinned int64)
}

// A Reserver is a Host that limits the memory of its job.
type Reserver interface {
	// Reserve announces the size of the rows that the current call is about to emit. If it returns false, the attempt
	// has failed.
	Reserve(bytes int64) bool
}
