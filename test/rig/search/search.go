// Package search finds a text in stored files. It uses none of Weir's readers, so it also sees deleted rows, tombstones
// and aborted transactions.
//
// Concurrency: files may change during a search. Of an incomplete table, only the raw bytes are searched.
//
// Durability: none.
package search

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	sstMagic     = []byte("\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3")
	base64String = regexp.MustCompile(`"([A-Za-z0-9+/]{8,}=*)\\*"`)
)

// Files returns the files below a folder whose name or content has a text. It decodes Parquet, Pebble's tables, the
// broker's segments, gzip, zstd, zip, and base64 in JSON.
func Files(dir, text string) (found []string, err error) {
	folder := os.DirFS(dir)
	err = fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && entry.Type().IsRegular() {
			data, err = fs.ReadFile(folder, name)
		}
		if err == nil {
			data, err = decode(name, data)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %w", name, err)
		}
		if contains(append(data, name...), []byte(text)) {
			found = append(found, name)
		}
		return nil
	})
	return found, err
}

func contains(data, text []byte) bool {
	for _, m := range base64String.FindAllSubmatch(data, -1) {
		if plain, err := base64.StdEncoding.AppendDecode(nil, m[1]); err == nil && contains(plain, text) {
			return true
		}
	}
	return bytes.Contains(data, text)
}

// decode returns a file followed by its uncompressed values.
func decode(name string, data []byte) (_ []byte, err error) {
	out := bytes.NewBuffer(bytes.Clone(data))
	begins := func(magic string) bool { return bytes.HasPrefix(data, []byte(magic)) }
	switch {
	case path.Ext(name) == ".dat":
		err = decodeBatches(out, data)
	case begins("PAR1") && bytes.HasSuffix(data[4:], []byte("PAR1")):
		err = decodeParquet(out, data)
	case begins("PK\x03\x04"):
		err = decodeZip(out, data)
	case begins("\x1f\x8b\x08"):
		var r *gzip.Reader
		if r, err = gzip.NewReader(bytes.NewReader(data)); err == nil {
			_, err = out.ReadFrom(r)
		}
	case begins("\x28\xb5\x2f\xfd"):
		var r *zstd.Decoder
		if r, err = zstd.NewReader(bytes.NewReader(data)); err == nil {
			defer r.Close()
			_, err = out.ReadFrom(r)
		}
	default:
		for table := range bytes.SplitAfterSeq(data, sstMagic) { // one object may have several
			if bytes.HasSuffix(table, sstMagic) {
				err = errors.Join(err, decodeSST(out, table))
			}
		}
	}
	return out.Bytes(), err
}

func decodeBatches(out *bytes.Buffer, data []byte) error {
	const lengthEnd, codecMask = 12, 7
	decompressor := kgo.DefaultDecompressor()
	for b := new(kmsg.RecordBatch); b.ReadFrom(data) == nil; data = data[lengthEnd+b.Length:] {
		records, err := decompressor.Decompress(b.Records, kgo.CompressionCodecType(b.Attributes&codecMask))
		if err != nil {
			return err
		}
		out.Write(records)
	}
	return nil
}

func decodeZip(out *bytes.Buffer, data []byte) error {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return err
	}
	for _, f := range archive.File {
		r, err := f.Open()
		if err == nil {
			_, err = out.ReadFrom(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func decodeParquet(out *bytes.Buffer, data []byte) error {
	file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return err
	}
	batch := make([]parquet.Row, 256)
	for _, group := range file.RowGroups() {
		rows := group.Rows()
		for err = nil; err == nil; {
			var n int
			n, err = rows.ReadRows(batch)
			for _, row := range batch[:n] {
				for _, value := range row {
					out.Write(value.Bytes())
				}
			}
		}
		if rows.Close(); !errors.Is(err, io.EOF) {
			return err
		}
	}
	return nil
}

func decodeSST(out *bytes.Buffer, data []byte) error {
	r, err := sstable.NewMemReader(data, sstable.ReaderOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	rows, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return err
	}
	defer rows.Close()
	for row := rows.First(); row != nil; row = rows.Next() {
		value, _, err := row.Value(nil)
		if err != nil {
			return err
		}
		out.Write(row.K.UserKey)
		out.Write(value)
	}
	return rows.Error()
}
