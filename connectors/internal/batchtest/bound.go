package batchtest

import (
	"context"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// Bound checks that the parameters of a query step stay values, and that it cannot write. mark is the database's
// placeholder for the first parameter.
func Bound(t *testing.T, query func(context.Context, string, [][]byte, func(*column.Batch) error) error, mark string, do func(statements ...string)) {
	do("CREATE TABLE bound (name varchar(20), price decimal(5,2), day date, at timestamp(3) NULL)",
		"INSERT INTO bound VALUES ('it''s', 1.5, '2026-01-02', '2026-01-02 03:04:05.678'), ('', NULL, NULL, NULL), ('', 2, NULL, '2026-01-02')")
	for _, tt := range []struct {
		sql   string
		value []byte
		rows  int // -1: an error
	}{
		{"DELETE", []byte("it's"), -1}, {"SELECT name, name", []byte("it's"), -1}, {"SELECT *", []byte("it's"), 1},
		{"SELECT *", []byte{}, 2}, {"SELECT *", nil, 0}, {"SELECT *", []byte("a' OR 'b' = 'b"), 0},
	} {
		rows := 0
		err := query(t.Context(), tt.sql+" FROM bound WHERE name = "+mark, [][]byte{tt.value}, func(b *column.Batch) error {
			rows += b.Len
			return nil
		})
		if (err != nil) != (tt.rows < 0) || rows != max(tt.rows, 0) {
			t.Errorf("%s with %q: got %d rows and %v, want %d", tt.sql, tt.value, rows, err, tt.rows)
		}
	}
}
