package sql

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The page's list of what Spark answers otherwise says what is answered here.
func TestOtherThanSpark(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "\n## Where Spark")
	rows := regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\|").FindAllStringSubmatch(list, -1)
	if len(rows) < 6 {
		t.Fatalf("%d rows in the list", len(rows))
	}
	s := begin(t, Options{Lake: t.TempDir()})
	for _, r := range rows {
		if got := strings.ReplaceAll(strings.Join(ask(t, s, "select "+r[1]), " "), "<nil>", "null"); got != r[2] {
			t.Errorf("%s is %s, and %s on the page", r[1], got, r[2])
		}
	}
}
