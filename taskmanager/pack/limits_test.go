package pack

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPackThatExpands(t *testing.T) {
	for _, name := range []string{manifestName, signatureName, flowName} {
		var b bytes.Buffer
		z, file := zip.NewWriter(&b), filepath.Join(t.TempDir(), "job.wj")
		_, err := z.CreateRaw(&zip.FileHeader{Name: name, Method: zip.Deflate, UncompressedSize64: 1 << 30})
		if err := errors.Join(err, z.Close(), os.WriteFile(file, b.Bytes(), 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(file); err == nil || !strings.Contains(err.Error(), name+" unpacks to more than 64 MiB") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
