package driver

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/formats/xmlrows"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/stream/spi"
)

// listFormats has the Accept header of each format whose responses are lists of records.
var listFormats = map[string]string{
	"ndjson": "application/x-ndjson, */*;q=0.5",
	"csv":    "text/csv, */*;q=0.5",
	"avro":   "application/avro, */*;q=0.5",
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
func (f *config) parseList(got *page, env spi.Env) error {
	start := strings.ToLower(fmt.Sprintf("%.14s", bytes.TrimSpace(got.body)))
	if strings.HasPrefix(start, "<html") || start == "<!doctype html" || f.format() == "csv" && start[0] == '{' && json.Valid(got.body) {
		return &errorPage{"the response is not in the format " + f.format(), got.body}
	}
	if f.format() == "xml" {
		return f.parseXML(got)
	}
	decoding, err := spec.DecodingOf(env)
	if err != nil {
		return err
	}
	read := f.textRecords
	if f.format() == "avro" {
		read = avroRecords
	}
	if got.items, err = read(got.body, decoding); err != nil {
		got.items, got.fault = nil, fmt.Errorf("the response cannot be read as %s: %w", f.format(), err)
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

// maxRecordsBytes limits the records of one response, which may be compressed, or repeat the names of a CSV header.
const maxRecordsBytes = 1 << 30

var errLargeRecords = errors.New("the rows of the response take more than 1 GiB as records: ask for smaller pages")

// avroRecords is textRecords for an Avro container file.
func avroRecords(body []byte, d spec.Decoding) (records [][]byte, err error) {
	size := 0
	for value, err := range avro.NewFile(bytes.NewReader(body), "").Values {
		var text []byte
		if err == nil {
			text, err = value.AppendJSON(nil, d.Fields)
		}
		if err != nil {
			return nil, err
		}
		records, size = append(records, text), size+len(text)
		if size > maxRecordsBytes {
			return nil, errLargeRecords
		}
	}
	return records, nil
}

// textRecords reads a body as a file of CSV or JSON. The records are JSON, because checkpoints and cursors hold that.
func (f *config) textRecords(body []byte, d spec.Decoding) (records [][]byte, err error) {
	text, err := textfile.FromBytes(body, "")
	if err != nil {
		return nil, err
	}
	defer text.Close()
	scan, err := text.Scan(f.textOptions(d))
	if err != nil {
		return nil, err
	}
	convert := func(dst, line []byte) ([]byte, error) { return append(dst, bytes.TrimSpace(line)...), nil }
	if f.format() == "csv" {
		rules, names := csvcodec.UntypedRules(), scan.Form.Untrimmed
		rules.Zone = sqlformat.Zone(d.Zone)
		names = names[:min(len(names), len(csvcodec.WithoutPadding(names))+1)] // one column may have the empty name
		untyped, err := csvcodec.NewUntyped(scan.Form, rules, names)
		if err != nil {
			return nil, err
		}
		untyped.Declare(d.Fields)
		convert = untyped.Append
	}
	size := 0
	err = scan.Each(context.Background(), func(line []byte) error {
		record, err := convert(nil, line)
		if len(line) > 0 && len(record) > 0 {
			records = append(records, record)
		}
		size += max(len(record), len(line)+1)
		if size > maxRecordsBytes {
			return errLargeRecords
		}
		return err
	})
	return records, err
}

func (f *config) textOptions(d spec.Decoding) (o textfile.Options) {
	o.EncodingCure = "the server must name the charset in Content-Type"
	if f.format() != "csv" {
		if d.Objects {
			o.JSON = textfile.ByFirstValue
		}
		return o
	}
	o.Cells, o.Defaults, o.Header, o.Columns = true, true, textfile.First, textfile.ColumnsOf(d.Fields)
	o.Syntax.Literal = true
	if delimiter := f.Text("delimiter"); delimiter != "," {
		o.Separator, o.Syntax.SeparatorRest = delimiter[0], delimiter[1:]
	}
	return o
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
		enc, err := charset.Named(name)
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
