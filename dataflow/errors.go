package dataflow

import (
	"errors"
	"fmt"
)

// ErrStillOpen is why a subtask declines an epoch while it is still writing its part of an earlier one.
// Such a decline is only a consequence of whatever delays that earlier epoch.
var ErrStillOpen = errors.New("the part of an earlier epoch is still being made")

// An UnknownParameterError names a parameter that a job was given and does not read. It is comparable, so
// errors.Is finds the error about one particular parameter.
type UnknownParameterError string

func (e UnknownParameterError) Error() string {
	return fmt.Sprintf("the job has no parameter %q", string(e))
}
