package spi

import "encoding/json"

// A Flush says what a checkpoint asks of sinks that buffer rows across checkpoints. Each level includes the lower ones.
type Flush uint8

// The levels.
const (
	FlushNone    Flush = iota
	FlushWriters       // writers prepare all their rows, because this is a savepoint or the attempt's last checkpoint
	FlushQueues        // the commit also waits for queued rows, because the next version of the job removes a sink
)

// A Flusher is a Writer whose sink buffers rows across checkpoints.
type Flusher interface {
	// BeforePrepare is called in the subtask's turn before each Prepare, with the watermark that the sink has reached.
	BeforePrepare(flush Flush, watermark int64)
}

// RollIntervalOption is the stored option of a sink that needs FlushWriters.
const RollIntervalOption = "roll_interval"

// HoldsRows reports whether the Prepared.Writer of a sink with RollIntervalOption refers to rows that are not
// prepared yet. Such a state is a JSON object with the member "held".
func HoldsRows(writerState []byte) bool {
	var state struct{ Held any }
	return json.Unmarshal(writerState, &state) == nil && state.Held != nil
}
