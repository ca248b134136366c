package from

import (
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
)

func TestDefinitionsThatExpand(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(`{"rootGroup": [` + strings.Repeat("0,", maxUnpackedMarks) + "0]}"))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	for want, text := range map[string][]byte{"it expands to more than": packed.Bytes(), "within its own anchor": []byte("flowContents: &group {processGroups: [*group]}")} {
		if _, err := NiFi("flow.json", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
