package state

import (
	"errors"
	"fmt"
)

// This file has the errors of a store that callers can test for.

// ErrClosed reports a call on a closed store.
var ErrClosed = errors.New("state: store is closed")

// A CorruptError reports that a state file does not match the checksum in the checkpoint's manifest, and that no good
// copy was found. The attempt must fail. Restoring the same checkpoint will fail again.
type CorruptError struct {
	Object string // key in the checkpoint store; "" if the file was never uploaded
	Offset int64
	Length int64
	Want   uint32 // the CRC32C in the manifest
	Got    uint32
	Local  string // the local copy that was tried first, if any
}

func (e *CorruptError) Error() string {
	where := fmt.Sprintf("object %s, bytes %d to %d", e.Object, e.Offset, e.Offset+e.Length)
	if e.Object == "" {
		where = "local file " + e.Local
	}
	msg := fmt.Sprintf("state: %s: checksum is %08x, the manifest says %08x", where, e.Got, e.Want)
	if e.Object != "" && e.Local != "" {
		msg += ", and the local copy " + e.Local + " is no better"
	}
	return msg + ": restore an earlier checkpoint"
}
