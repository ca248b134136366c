package driver

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/formats/xmlrows"
)

// listFormats has the Accept header of each format whose responses are lists of records.
var listFormats = map[string]string{
	"ndjson": "application/x-ndjson, */*;q=0.5",
	"csv":    "text/csv, */*;q=0.5",
	"xml":    "application/xml, text/xml, */*;q=0.5",
}

func (f *config) format() string { return f.Text("response_format") }

// hasList reports whether a response has any number of records.
func (f *config) hasList() bool { return f.items != nil || listFormats[f.format()] != "" }

func (f *config) checkFormat() error {
	format, delimiter := f.format(), f.Text("delimiter")
	switch {
	case f.Has("element") != (format == "xml"):
		return errors.New("format xml and element, the name of the element that is a record, belong together")
	case f.Has("delimiter") && format != "csv":
		return errors.New("delimiter belongs to format csv")
	case utf8.RuneCountInString(delimiter) != 1 || strings.ContainsAny(delimiter, "\"\r\n"):
		return fmt.Errorf("delimiter is %q: want one character, such as ;", delimiter)
	case format != "json" && f.items != nil:
		return fmt.Errorf("items selects from JSON, and the format is %s: remove items", format)
	case format != "json" && format != "xml" && (f.next != nil || f.more != nil || f.total != nil):
		return fmt.Errorf("a response in the format %s has no paths: find pages by the Link header, a number or an offset", format)
	case format == "text" && f.Has("cursor"):
		return errors.New("text has no fields for an incremental cursor: choose another format")
	}
	return nil
}

// parseList finds the records of a response in one of the listFormats.
func (f *config) parseList(got *page) error {
	start := strings.ToLower(fmt.Sprintf("%.14s", bytes.TrimSpace(got.body)))
	if strings.HasPrefix(start, "<html") || start == "<!doctype html" || f.format() == "csv" && start[0] == '{' && json.Valid(got.body) {
		return &errorPage{"the response is not in the format " + f.format(), got.body}
	}
	switch f.format() {
	case "ndjson":
		got.items = nonBlankLines(got.body)
	case "csv":
		got.items, got.fault = csvRecords(got.body, []rune(f.Text("delimiter"))[0])
	default:
		return f.parseXML(got)
	}
	return nil
}

func nonBlankLines(text []byte) (lines [][]byte) {
	for line := range bytes.Lines(text) {
		if trimmed := bytes.TrimSpace(line); len(trimmed) > 0 {
			lines = append(lines, trimmed)
		}
	}
	return lines
}

// maxCSVBytes limits the records of one CSV response, each of which repeats the header's names.
const maxCSVBytes = 1 << 30

// csvRecords returns the rows as JSON objects, in which an empty cell is null.
func csvRecords(body []byte, delimiter rune) (records [][]byte, err error) {
	if !utf8.Valid(body) {
		return nil, errors.New("the response is not valid UTF-8, and Content-Type names no other charset")
	}
	r := csv.NewReader(bytes.NewReader(body))
	r.Comma = delimiter
	names, err := r.Read()
	if err != nil {
		return nil, fmt.Errorf("the response is not CSV: %w", err)
	}
	if len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names) {
		return nil, errors.New("the CSV header has a name twice")
	}
	for size := 0; size <= maxCSVBytes; {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return records, nil
		}
		if err != nil {
			return nil, fmt.Errorf("the response is not CSV: %w", err)
		}
		record := []byte{'{'}
		for i, cell := range cells {
			record = append(appendQuoted(record, names[i]), ':')
			if cell == "" {
				record = append(record, "null,"...)
			} else {
				record = append(appendQuoted(record, cell), ',')
			}
		}
		record[len(record)-1] = '}'
		records, size = append(records, record), size+len(record)
	}
	return nil, errors.New("the rows of the response take more than 1 GiB as records: ask for smaller pages")
}

func appendQuoted(to []byte, text string) []byte {
	quoted, err := json.Marshal(text)
	if err != nil {
		panic(err) // every string can be encoded
	}
	return append(to, quoted...)
}

// parseXML finds the records, and makes the root element the document in which paths are looked up.
func (f *config) parseXML(got *page) error {
	element, decoded := f.Text("element"), webrequest.Charset(got.header) != ""
	convert := func(name string) ([]byte, error) {
		lines, stop := xmlrows.Lines(bytes.NewReader(got.body), name, nil, decoded)
		defer stop()
		return io.ReadAll(lines)
	}
	var text []byte
	outline, err := outlineXML(got.body, element, decoded)
	if err == nil && (f.next != nil || f.more != nil || f.total != nil) {
		if text, err = convert(outline.root); err == nil {
			got.doc, err = decodeJSON(text)
		}
	}
	if err == nil && outline.hasRecords {
		text, err = convert(element)
		got.items = nonBlankLines(text)
	}
	switch {
	case err != nil:
		got.items, got.fault = nil, fmt.Errorf("the response is not XML: %w", err)
	case !outline.hasRecords && outline.hasContent && f.more == nil && f.total == nil && !f.Switch("items_optional"):
		return &errorPage{fmt.Sprintf("the response has no element %q: correct element, or set items_optional if this is an empty page", element), got.body}
	}
	return nil
}

type xmlOutline struct {
	root       string
	hasRecords bool
	hasContent bool // the root has text or children, or is called error
}

// outlineXML reads up to the first record.
func outlineXML(body []byte, element string, decoded bool) (o xmlOutline, err error) {
	d := xml.NewDecoder(bytes.NewReader(body))
	d.CharsetReader = func(name string, in io.Reader) (io.Reader, error) {
		if decoded {
			return in, nil
		}
		enc, err := textfile.Encoding(name)
		if enc == nil {
			return in, err
		}
		return enc.NewDecoder().Reader(in), nil
	}
	for !o.hasRecords {
		token, err := d.Token()
		if errors.Is(err, io.EOF) && o.root != "" {
			break
		}
		if err != nil {
			return o, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			o.hasRecords, o.hasContent = t.Name.Local == element, o.root != "" || strings.EqualFold(t.Name.Local, "error")
			if o.root == "" {
				o.root = t.Name.Local
			}
		case xml.CharData:
			o.hasContent = o.hasContent || len(bytes.TrimSpace(t)) > 0
		}
	}
	return o, nil
}
