package driver

import (
	"bufio"
	"errors"
	"io"
	"path/filepath"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/formats/xmlrows"
	"github.com/weirstream/weir/stream/spi"
)

const jsonArray = "json_array"

// converter returns what makes lines of JSON of a file that has none, nil for one that is text.
func (v *visit) converter() textfile.Conversion {
	switch v.content {
	case jsonArray:
		return textfile.JSONArray()
	case "xml":
		return func(in io.Reader) (io.Reader, func(), error) {
			text, free := xmlrows.Lines(in, v.element, v.lists, v.form.Encoding != "")
			return text, free, nil
		}
	case avroFormat:
		return avroLines
	case "parquet":
		return func(io.Reader) (io.Reader, func(), error) {
			r, w := io.Pipe()
			go func() { w.CloseWithError(v.parquet(w)) }()
			return r, func() { r.Close() }, nil
		}
	}
	return nil
}

func avroLines(in io.Reader) (io.Reader, func(), error) {
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		out := bufio.NewWriterSize(w, 64<<10)
		w.CloseWithError(errors.Join(writeAvroLines(out, avro.NewFile(in, "")), out.Flush()))
	}()
	return r, func() {
		r.Close()
		<-ended // the next conversion reads the same file
	}, nil
}

// parquet writes the rows of the file as lines of JSON.
func (v *visit) parquet(to io.Writer) error {
	json := jsoncodec.ForRows()
	out := bufio.NewWriterSize(to, 64<<10)
	var line []byte
	for b, err := range deltalake.ReadParquet(v.ctx, deltalake.NewFolderStore(filepath.Dir(v.copied)), filepath.Base(v.copied)) {
		if err != nil {
			return errors.Join(err, out.Flush())
		}
		for _, row := range record.All(b) {
			if line, err = json.Append(line[:0], spi.Pointer(&row)); err != nil {
				return err
			}
			if _, err := out.Write(append(line, '\n')); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}
