package upsert

import (
	"context"
	"errors"
	"strings"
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

// A limitedSession may only run the statements that begin with granted.
type limitedSession struct {
	changes.Session
	granted string
}

func (s limitedSession) Query(_ context.Context, sql string, _ func([]changes.Column), _ func([][]byte) error) error {
	if strings.HasPrefix(sql, s.granted) {
		return nil
	}
	return errors.New("permission denied")
}

func TestRegisterWithoutCreate(t *testing.T) {
	to := &target{dialect: Dialect{Conflict: func(_, _ []string) string { return "" }}}
	for granted, works := range map[string]bool{"INSERT": true, "CREATE": false, "SELECT": false} {
		c := &Committer{target: to, s: limitedSession{granted: granted}}
		err := c.register(t.Context())
		if (err == nil) != works || err != nil && !strings.Contains(err.Error(), "weir_epochs") {
			t.Errorf("with only %s: %v", granted, err)
		}
	}
}
