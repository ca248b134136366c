package main

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/parquet-go/parquet-go"
)

var (
	sstMagic     = []byte("\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3")
	base64String = regexp.MustCompile(`"([A-Za-z0-9+/]{20,}=*)\\*"`)
)

// search returns the files below a folder whose name or decoded content has a text. It uses none of Weir's readers, so
// it also sees deleted rows and tombstones.
func search(dir, text string) (found []string, err error) {
	folder := os.DirFS(dir)
	err = fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && entry.Type().IsRegular() {
			data, err = fs.ReadFile(folder, name)
		}
		if err == nil {
			data, err = decode(data)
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
func decode(data []byte) (_ []byte, err error) {
	out := bytes.NewBuffer(bytes.Clone(data))
	if bytes.HasPrefix(data, []byte("PAR1")) && bytes.HasSuffix(data, []byte("PAR1")) {
		err = decodeParquet(out, data)
	}
	for table := range bytes.SplitAfterSeq(data, sstMagic) { // one object may have several
		if bytes.HasSuffix(data, sstMagic) && len(table) > 0 {
			err = errors.Join(err, decodeSST(out, table))
		}
	}
	return out.Bytes(), err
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
