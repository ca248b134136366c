package driver

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// inferredCSV writes the members of a row's JSON object as a CSV line, for the option infer_columns.
type inferredCSV struct {
	spi.Codec // of JSON
	style     csvcodec.Style
	cell      *column.Batch // of one string

	object      []byte
	names, last []string
	header      string // of the last row, with its line break
}

func newInferredCSV(objects spi.Codec, style csvcodec.Style) *inferredCSV {
	return &inferredCSV{Codec: objects, style: style, cell: column.NewBatch(column.NewSchema(column.Col("text", column.Of(column.KindString))))}
}

// Append appends the line of a row, and sets its header.
func (c *inferredCSV) Append(dst []byte, p unsafe.Pointer) (_ []byte, err error) {
	c.object, err = c.Codec.Append(c.object[:0], p)
	if err != nil {
		return nil, err
	}
	start := len(dst)
	c.names = c.names[:0]
	malformed := jsoncodec.EachMember(c.object, func(name string, value []byte) {
		if len(c.names) > 0 {
			dst = append(dst, c.style.Separator)
		}
		c.names = append(c.names, name)
		if err == nil {
			dst, err = c.appendCell(dst, value)
		}
	})
	switch {
	case err != nil || malformed != nil:
		return nil, errors.Join(err, malformed)
	case len(c.names) == 0:
		return nil, errors.New("it has no fields")
	case len(dst) == start:
		dst = append(dst, `""`...) // readers skip a blank line
	}
	if slices.Equal(c.names, c.last) {
		return dst, nil
	}
	c.last = c.last[:0]
	var header []byte
	for _, name := range c.names { // they are data too, so formulas are escaped
		header, err = c.appendText(header, name)
		if err != nil {
			return nil, err
		}
		header, c.last = append(header, c.style.Separator), append(c.last, strings.Clone(name))
	}
	c.header = string(header[:len(header)-1]) + "\n"
	return dst, nil
}

func (c *inferredCSV) appendCell(dst, value []byte) ([]byte, error) {
	switch value[0] {
	case 'n':
		return dst, nil
	case '{', '[':
		return c.appendText(dst, string(value))
	case '"':
		var text string
		if err := json.Unmarshal(value, &text); err != nil {
			return nil, err
		}
		return c.appendText(dst, text)
	}
	return append(dst, value...), nil
}

func (c *inferredCSV) appendText(dst []byte, text string) ([]byte, error) {
	c.cell.Reset()
	c.cell.Columns[0].AppendBytes([]byte(text))
	c.cell.Len = 1
	return csvcodec.Rows{Style: c.style}.Append(dst, spi.Pointer(&record.Row{Batch: c.cell}))
}

// withHeader returns the route to the files of the same folder that have a header. Only the last one is cached.
func (r *route) withHeader(header string) *route {
	if r.headed == nil || r.headed.Header != header {
		r.headed = &route{partition: r.partition}
		r.headed.Header = header
	}
	return r.headed
}
