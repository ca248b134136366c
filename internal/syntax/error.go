package syntax

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// A Code says what kind of error an Error is. Packages that bind a tree declare further codes.
type Code string

// The codes of the parser.
const (
	Unexpected   Code = "syntax"       // the text does not follow the grammar
	Unterminated Code = "unterminated" // a string, quoted name or comment is not closed
	TooDeep      Code = "too_deep"     // MaxDepth or MaxChain is exceeded
	Refused      Code = "refused"      // a form of another system that is left out on purpose; Name has its keywords
	Duplicate    Code = "duplicate"    // a list names a column twice
)

// An Error is a mistake at a position in SQL text.
type Error struct {
	Code    Code
	Pos     int    // byte offset in the text
	Line    int    // counted from 1; 0 if the text was not at hand
	Column  int    // in characters, counted from 1
	Name    string // the function, parameter, column or type that the error is about, if any
	Message string // a sentence without the position
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Message
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Message)
}

// In returns a copy of the error with the line and column that its position has in text.
func (e *Error) In(text string) *Error {
	c := *e
	before := text[:min(e.Pos, len(text))]
	c.Line = 1 + strings.Count(before, "\n")
	c.Column = 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return &c
}
