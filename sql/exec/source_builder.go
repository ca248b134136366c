package exec

import "github.com/weirstream/weir/stream"

// A sourceBuilder adds the sources of one plan. exec.Options describes its fields but for Endpoints and Wanted.
type sourceBuilder struct {
	*opBuilder
	endpoints    *opener
	Replay       []DeadLetter
	Entries      Entries
	Live         map[string]bool
	MicroBatches bool
	// wanted is set only if a scan is read without the engine. It says which records the caller uses.
	wanted func(split string, offset int64) bool

	replayed map[string]stream.Stream[DeadLetter] // by the step that they enter
	sampler  *sampler                             // nil if the job writes no sample
	samples  []Rows                               // what each step made of the sample
}
