package upsert

import (
	"testing"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// Only a row that the commit could not turn into a statement is refused before it.
func TestCheckBinary(t *testing.T) {
	to := &target{columns: []changes.Column{{Name: "name", Type: column.Of(column.KindString)}, {Name: "photo", Type: column.Of(column.KindBinary)}}}
	for row, fits := range map[string]bool{`{"name":"?","photo":"/9j/"}`: true, `{"photo":null}`: true, `{"name":"a"}`: true, `{"photo":"not yet"}`: false} {
		if err := to.checkRow([]byte(row)); (err == nil) != fits {
			t.Errorf("%s: %v", row, err)
		}
	}
}
