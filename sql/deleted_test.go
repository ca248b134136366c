package sql

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A table with deletion vectors has the rows of one whose files were rewritten, and is not exported for that.
func TestDeletionVectorsApplyWhileScanning(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, column string
		exported     bool
	}{
		{"an ordinary table", "filename", false},
		{"a column hides the row number", "file_row_number", true},
	}[:testenv.Size(1, 2)] {
		t.Run(tt.name, func(t *testing.T) {
			s := begin(t, Options{Lake: filepath.Join(t.TempDir(), "it's [a] lake")})
			for _, table := range []string{"marked", "rewritten"} {
				ask(t, s, fmt.Sprintf(`CREATE TABLE %[1]s PARTITIONED BY (p) TBLPROPERTIES ('delta.enableDeletionVectors' = '%[2]t') AS
					SELECT i, 7 AS %[3]s, CASE WHEN i < 70000 THEN 0 ELSE i %% 3 + 1 END AS p FROM range(70030) r(i);
					DELETE FROM %[1]s WHERE i IN (0, 7, 8, 63, 64, 65535, 65536, 70002, 70029)`, table, table == "marked", tt.column))
			}
			exports := func() []string {
				files, err := filepath.Glob(filepath.Join(s.db.Temp, "*.parquet"))
				if err != nil {
					t.Fatal(err)
				}
				return files
			}
			before := exports()
			for _, where := range []string{"true", "p = 1", "p + 0 = 1", "p + 0 = 2", "i > 65000"} {
				if n := differing(t, s, "(FROM marked WHERE "+where+")", "(FROM rewritten WHERE "+where+")"); n != "0" {
					t.Errorf("WHERE %s: %s rows differ", where, n)
				}
			}
			if n := differing(t, s, "marked", "marked VERSION AS OF 0"); n != "9" {
				t.Errorf("%s rows differ from the version before, want 9", n)
			}
			if got := !slices.Equal(exports(), before); got != tt.exported {
				t.Errorf("exported: %v, want %v", got, tt.exported)
			}
		})
	}
}
