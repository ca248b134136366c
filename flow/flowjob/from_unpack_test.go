package flowjob_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow/from"
)

func TestDefinitionsThatExpand(t *testing.T) {
	const maxUnpackedMarks = 2_000_000 // the limit of package from
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(`{"rootGroup": [` + strings.Repeat("0,", maxUnpackedMarks) + "0]}"))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	for want, text := range map[string][]byte{"it expands to more than": packed.Bytes(), "within its own anchor": []byte("flowContents: &group {processGroups: [*group]}")} {
		if _, err := from.NiFi("flow.json", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
