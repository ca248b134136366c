package driver

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// Errors that one row causes make it a bad record. Those of the table or the server do not.
func TestUnfit(t *testing.T) {
	for code, want := range map[string]bool{"22001": true, "23505": true, "54000": true, "P0001": true, "42P01": false, "42501": false, "53100": false, "40P01": false} {
		if got := unfit(fmt.Errorf("insert: %w", &pgconn.PgError{Code: code})); got != want {
			t.Errorf("%s: got %v", code, got)
		}
	}
}
