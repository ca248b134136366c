package driver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// This file reads CSV without declared fields: each record becomes a JSON object with the names of its file's header.

const (
	csvObjects     = "csv_objects"
	maxHeaderBytes = 256 << 10
)

var errNoHeader = errors.New("the file has no header yet")

// cellRules say how a cell becomes a JSON value.
type cellRules struct {
	trim, infer bool
	null        string
	names       []string // in place of those in the header
}

// A headerReader decodes the records of one file.
type headerReader struct {
	cellRules
	dialect         textfile.Dialect
	keys            [][]byte // of JSON, each with its colon
	value           spi.Codec
	scratch, object []byte
}

// readHeader takes the first line that is not blank as the header, and moves the form and the text behind it.
func (v *visit) readHeader(form *textfile.Form) (*headerReader, error) {
	data, err := io.ReadAll(io.LimitReader(v.text, maxHeaderBytes))
	if err != nil {
		return nil, err
	}
	rest := bytes.TrimLeft(data, "\r\n")
	if v.form.Separator == 0 && form.Lines == 0 && !v.text.Workbook() { // no line such as sep=; has named it
		form.Separator = commonSeparator(rest, form.End)
	}
	n := form.Record(rest, v.final && len(data) < maxHeaderBytes)
	switch {
	case n == 0 && len(data) == maxHeaderBytes:
		return nil, fmt.Errorf("its header has more than %d KiB, or a quote that is not closed", maxHeaderBytes>>10)
	case n == 0:
		return nil, errNoHeader
	}
	form.Spaced = false
	h := &headerReader{cellRules: v.cellRules, dialect: form.Dialect, value: v.env.Value}
	if err := h.setKeys(form.Trim(rest[:n])); err != nil {
		return nil, fmt.Errorf("its header: %w", err)
	}
	passed := data[:len(data)-len(rest)+n]
	form.Body, form.Lines = form.Body+int64(len(passed)), form.Lines+count(passed, form.End)
	return h, v.text.SeekTo(form.Body)
}

// commonSeparator returns the separator that the first line has most often outside of quotes.
func commonSeparator(text []byte, end byte) byte {
	var counts [256]int
	best, quoted := byte(','), false
	for _, c := range text {
		switch {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == end:
			return best
		case strings.IndexByte(",;\t|", c) >= 0:
			counts[c]++
			if counts[c] > counts[best] {
				best = c
			}
		}
	}
	return best
}

func (h *headerReader) setKeys(line []byte) error {
	names := h.names
	if len(names) == 0 {
		err := h.eachCell(line, func(name []byte) error {
			names = append(names, string(name))
			return nil
		})
		if err != nil {
			return err
		}
	}
	for len(names) > 1 && names[len(names)-1] == "" { // spreadsheets pad their lines
		names = names[:len(names)-1]
	}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			return fmt.Errorf("two columns have the name %q: rename one, or set header_names", cell.Clip([]byte(name)))
		}
		seen[name] = true
		h.keys = append(h.keys, append(jsoncodec.AppendString(nil, name), ':'))
	}
	return nil
}

func (h *headerReader) eachCell(record []byte, visit func(text []byte) error) (err error) {
	if !utf8.Valid(record) {
		return errors.New(cell.NotUTF8(record))
	}
	for more := true; more && err == nil; {
		var text []byte
		h.scratch = h.scratch[:0]
		text, _, record, more, err = h.dialect.Cell(record, &h.scratch)
		if h.trim {
			text = bytes.TrimFunc(text, func(c rune) bool { return c <= ' ' })
		}
		if err == nil {
			err = visit(text)
		}
	}
	return err
}

// Decode implements cellReader. The cells that a short record lacks are null.
func (h *headerReader) Decode(record []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	out, keys := append(h.object[:0], '{'), h.keys
	err = h.eachCell(record, func(text []byte) error {
		if len(keys) > 0 {
			out, keys = append(h.appendValue(append(out, keys[0]...), text), ','), keys[1:]
		} else if len(text) > 0 {
			return fmt.Errorf("the line has more than the %d cells of the header", len(h.keys))
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	for _, key := range keys {
		out = append(append(out, key...), "null,"...)
	}
	out[len(out)-1], h.object = '}', out
	return false, h.value.Decode(out, p, a)
}

var decimalNumber = regexp.MustCompile(`^(-?)0*(\d*)(\.\d+)$`)

func (r cellRules) appendValue(out, cell []byte) []byte {
	text := string(cell)
	switch {
	case text == "" || text == r.null:
		return append(out, "null"...)
	case !r.infer:
	case strings.EqualFold(text, "true"), len(text) == len("false") && strings.EqualFold(text, "false"):
		return append(out, strings.ToLower(text)...)
	case strings.Trim(text, "-.0123456789") == "":
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return strconv.AppendInt(out, n, 10)
		}
		if m := decimalNumber.FindStringSubmatch(text); m != nil {
			return append(out, m[1]+cmp.Or(m[2], "0")+m[3]...)
		}
	}
	return jsoncodec.AppendString(out, text)
}
