package lint

import (
	"os"
	"strings"
	"testing"
)

// The linker checks no signature of a go:linkname, and a wrong one corrupts memory.
func TestDuckDBDriverVersion(t *testing.T) {
	const checked = "github.com/duckdb/duckdb-go/v2 v2.20001.0"
	module, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(module), checked+"\n") {
		t.Errorf("sql/internal/duck/incremental.go uses private parts of %s, and go.mod has another version. "+
			"If that can stream results, use its API. "+
			"Otherwise compare each go:linkname and privateField with its source, and update this test.", checked)
	}
}
