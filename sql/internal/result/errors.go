package result

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
)

// A BrokenError is a fault of Weir's own that ended a statement, and nothing else.
type BrokenError struct {
	Panic any
	Stack []byte // for the log
}

func (e *BrokenError) Error() string {
	what, _, _ := strings.Cut(fmt.Sprint(e.Panic), "\n") // others may have put a stack behind it
	return "the statement met a fault of weir's own, which is worth a report with the stack: " + what
}

// Unbroken runs what a panic must end alone, and returns one as a *BrokenError.
func Unbroken(run func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &BrokenError{p, debug.Stack()}
		}
	}()
	return run()
}

// ErrTwoFiles refuses a second query in a session whose answer is a Parquet file.
var ErrTwoFiles = errors.New("a Parquet file has the rows of one query: run the others by themselves")

// Refused returns an error that clients see as a lack of permission.
func Refused(format string, args ...any) error {
	return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: fmt.Sprintf(format, args...)}
}
