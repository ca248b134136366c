package search

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/test/rig"
)

// The search finds a text in each format, where the raw bytes do not have it.
func TestFilesDecodes(t *testing.T) {
	text := strings.Repeat("canary", 200)
	write := func(to io.Writer, c io.Closer) error {
		_, err := io.WriteString(to, text)
		return errors.Join(err, c.Close())
	}
	gzipped := func(out *bytes.Buffer) error {
		w := gzip.NewWriter(out)
		return write(w, w)
	}
	for name, encode := range map[string]func(*bytes.Buffer) error{
		"a.json": func(out *bytes.Buffer) error { return json.NewEncoder(out).Encode([]byte(text)) },
		"a.gz":   gzipped,
		"a.zst": func(out *bytes.Buffer) error {
			w, err := zstd.NewWriter(out)
			return errors.Join(err, write(w, w))
		},
		"a.zip": func(out *bytes.Buffer) error {
			archive := zip.NewWriter(out)
			w, err := archive.Create("a")
			return errors.Join(err, write(w, archive))
		},
		"a.parquet": func(out *bytes.Buffer) error {
			return parquet.Write(out, []struct{ S string }{{"a"}, {text}, {"z"}}, parquet.Compression(&parquet.Snappy))
		},
		"two-batches.dat": func(out *bytes.Buffer) error {
			const header = 49
			var records bytes.Buffer
			err := gzipped(&records)
			first := kmsg.RecordBatch{Length: header}
			second := kmsg.RecordBatch{Length: int32(header + records.Len()), Attributes: 1, Records: records.Bytes()}
			out.Write(second.AppendTo(first.AppendTo(nil)))
			return err
		},
		"two-tables.data": func(out *bytes.Buffer) (err error) {
			for _, key := range []string{"other", text} {
				table := new(objstorage.MemObj)
				w := sstable.NewWriter(table, sstable.WriterOptions{TableFormat: sstable.TableFormatMax})
				err = errors.Join(err, w.Delete([]byte(key)), w.Close())
				out.Write(table.Data())
			}
			return err
		},
	} {
		var file bytes.Buffer
		rig.Check(t, encode(&file))
		if strings.Contains(file.String(), text) {
			t.Errorf("%s has the text without decoding", name)
		}
		dir := t.TempDir()
		rig.WriteFile(t, filepath.Join(dir, name), file.String())
		for wanted, n := range map[string]int{text: 1, "nobody": 0} {
			if found, err := Files(dir, wanted); err != nil || len(found) != n {
				t.Errorf("%s: found %.6s in %v: %v", name, wanted, found, err)
			}
		}
	}
}
