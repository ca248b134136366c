package sqltext

import "fmt"

// A MistakeError refuses a statement that does not fit its tables, whatever their rows are.
type MistakeError struct {
	Class string // Spark's name for the condition, or ""
	error
}

func (e *MistakeError) Unwrap() error { return e.error }

// Mistakef returns a MistakeError.
func Mistakef(class, format string, args ...any) error {
	return &MistakeError{class, fmt.Errorf(format, args...)}
}
