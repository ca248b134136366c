package driver

import (
	"bytes"
	"compress/gzip"
	"path/filepath"
	"strings"
	"testing"
)

// A compressed file has lag until its last record, although its text is longer than the file. Otherwise weir dev
// --until-done would end the job early.
func TestCompressedFileHasLagToItsEnd(t *testing.T) {
	const records = 1000
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	if _, err := z.Write([]byte(strings.Repeat("the same line\n", records))); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	s, path := newStage(t), filepath.Join(t.TempDir(), "a.txt.gz")
	put(t, path, file.String())
	r := s.open(s.env(0, 1, "path", path), nil)
	for read := 0; read < records-1; {
		var b lines
		_, n, err := r.Poll(&b, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if read += n; r.Lag() == 0 {
			t.Fatalf("no lag after %d of %d records", read, records)
		}
		if n == 0 {
			s.await()
		}
	}
}
