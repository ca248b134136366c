package spi

import "context"

// These are the counters from which the job manager tells that a running job does not produce the right result.
const (
	// RejectedRecords counts the records that were dropped or became dead letters.
	RejectedRecords = "bad_records_total"
	// UnmatchedRetractions counts the retractions that found no row, and EarlyRetractions those of them whose row
	// arrived afterwards. Checkpoints keep the difference.
	UnmatchedRetractions = "unmatched_retractions_total"
	EarlyRetractions     = "early_retractions_total"
)

// TallyPrefix begins the names of Weir's own counters for findings about data. They are not shown as metrics.
const TallyPrefix = "#"

// BufferedRecords is the part of a source's lag that it has read, and holds on purpose. It also counts down.
const BufferedRecords = TallyPrefix + "buffered"

// A RequestObserver gets the outcome of each request whose failure does not fail the job. A system whose requests keep
// failing is shown as a problem until one succeeds. system is a fixed name, such as "the schema registry".
// Any goroutine may call it.
type RequestObserver func(system string, err error)

// Report calls the observer, unless it is nil.
func (o RequestObserver) Report(system string, err error) {
	if o != nil {
		o(system, err)
	}
}

type requestsKey struct{}

// WithRequests returns a context for a call of Host.Go that has the observer of its operator.
func WithRequests(ctx context.Context, o RequestObserver) context.Context {
	return context.WithValue(ctx, requestsKey{}, o)
}

// Requests returns the observer of a context, or nil.
func Requests(ctx context.Context) RequestObserver {
	o, _ := ctx.Value(requestsKey{}).(RequestObserver)
	return o
}
