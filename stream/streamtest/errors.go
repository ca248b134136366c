package streamtest

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/dataflow"
)

var errEnded = errors.New("the source has ended")

// An OperatorError is the failure of an operator, with which a Harness ends its test.
type OperatorError struct {
	Operator dataflow.OperatorID
	Subtask  int
	Method   string // such as open or step
	Err      error
}

func (e *OperatorError) Error() string {
	return fmt.Sprintf("streamtest: operator %q, subtask %d: %s: %v", e.Operator, e.Subtask, e.Method, e.Err)
}

// Unwrap returns Err.
func (e *OperatorError) Unwrap() error { return e.Err }
