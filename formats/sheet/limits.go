package sheet

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/htmlindex"
)

// A workbook is a ZIP archive of XML in which a cell may refer to a shared string and may stand far from the cell
// before it. A small file can therefore describe a huge sheet. docs/reference/limits.md states these limits.
const (
	maxFileBytes = 256 << 20
	// A workbook may expand to maxRatio times its size, but always to minExpanded and never beyond maxExpanded.
	// That holds once for its XML and once for the text of its cells.
	maxRatio    = 200
	minExpanded = 64 << 20
	maxExpanded = 4 << 30

	maxSharedStrings = 8_000_000
	maxRowBytes      = 16 << 20
	maxValueBytes    = 1 << 20 // of the XML of a cell or a shared string; Excel allows 32,767 characters
	maxDepth         = 100     // of XML elements

	// Parts that are decoded whole: the list of sheets, relationships and styles.
	maxWholeBytes    = 32 << 20
	maxWholeElements = 1_000_000
)

// ErrTooLarge is in the error for a workbook that exceeds a limit.
var ErrTooLarge = errors.New("the workbook is too large to read")

func tooLarge(format string, args ...any) error {
	return fmt.Errorf("%w: %s: split it, or save the sheet as CSV", ErrTooLarge, fmt.Sprintf(format, args...))
}

// An allowance is how many more bytes a workbook may expand to.
type allowance struct {
	what        string
	total, left int64
}

func allowanceFor(what string, fileBytes int) allowance {
	total := min(max(int64(fileBytes)*maxRatio, minExpanded), maxExpanded)
	return allowance{what, total, total}
}

func (a *allowance) spend(n uint64) error {
	if n > uint64(a.left) {
		return tooLarge("%s to more than %d MiB, which is the limit for a file of this size", a.what, a.total>>20)
	}
	a.left -= int64(n)
	return nil
}

// A tokens reads XML in bounded memory.
type tokens struct {
	decoder *xml.Decoder
	in      io.Reader
	unread  int // bytes that may be read until the next call of next
	depth   int
}

func newTokens(in io.Reader) *tokens {
	t := &tokens{in: in}
	t.decoder = xml.NewDecoder(t)
	t.decoder.CharsetReader = func(name string, in io.Reader) (io.Reader, error) {
		encoding, err := htmlindex.Get(name)
		if err != nil {
			return nil, err
		}
		return encoding.NewDecoder().Reader(in), nil
	}
	return t
}

// Read feeds the decoder.
func (t *tokens) Read(p []byte) (int, error) {
	if t.unread <= 0 {
		return 0, tooLarge("a cell or another value has more than %d MiB", maxValueBytes>>20)
	}
	n, err := t.in.Read(p)
	t.unread -= n
	return n, err
}

// next returns the next element that starts, or io.EOF.
func (t *tokens) next() (xml.StartElement, error) {
	for {
		t.unread = maxValueBytes
		token, err := t.token()
		if start, ok := token.(xml.StartElement); ok || err != nil {
			return start, err
		}
	}
}

func (t *tokens) token() (xml.Token, error) {
	token, err := t.decoder.Token()
	switch token.(type) {
	case xml.StartElement:
		t.depth++
	case xml.EndElement:
		t.depth--
	}
	if t.depth > maxDepth {
		return nil, tooLarge("its XML is nested more than %d levels deep", maxDepth)
	}
	return token, err
}

// text reads to the end of the element that next returned, and appends the text of its v and t elements.
func (t *tokens) text(dst []byte) ([]byte, error) {
	wanted := false
	for depth := t.depth; t.depth >= depth; {
		token, err := t.token()
		if err != nil {
			return nil, err
		}
		switch token := token.(type) {
		case xml.StartElement:
			wanted = token.Name.Local == "v" || token.Name.Local == "t"
		case xml.EndElement:
			wanted = false
		case xml.CharData:
			if wanted {
				dst = append(dst, token...)
			}
		}
	}
	return dst, nil
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}
