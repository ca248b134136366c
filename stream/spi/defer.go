package spi

// DeferredRows counts the rows that a Deferrer has taken by Defer.
const DeferredRows = "deferred_rows_total"

// A Deferrer is a Runner of keyed state that can buffer rows on disk, and process them later in the order in which
// their keys are stored. It is the head of its chain.
//
// Deferred rows are part of no checkpoint. Once there are any, the host has them all processed before the next Step,
// barrier or End. Watermarks overtake them.
type Deferrer interface {
	Pauser
	// Rewrites returns how often an entry that had been written to the store has become dirty again.
	Rewrites() int64
	// Defer takes rows [from, Len) in place of Step, while no row is half consumed. full asks for their processing.
	Defer(p int, in Batch, from int) (full bool, err error)
	// ProcessDeferred processes some of them; done is as for Advance. Until it is done, the only other calls that may
	// change the Runner are Freeze and Evict.
	ProcessDeferred() (done bool, err error)
	// DiscardDeferred frees them when the attempt has ended.
	DiscardDeferred()
}
