package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// Options without a meaning are refused before anything is done, in one sentence.
func TestTableOptionFaults(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t")
	if _, err := weirTable(t, "create", dir, "--columns", "id long"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args  string
		words string
	}{
		{"show T --version -2", "--version -2 is negative"}, {"show T --limit -3", "--limit -3 is negative"}, {"history T --limit -1", "negative"}, {"info T --version -9", "negative"},
		{"optimize T --target-bytes -5", "want a size such as"}, {"vacuum T --retention-hours -7", "negative"}, {"follow T --once --from -2", "negative"},
		{"cdf T --from-timestamp soon", `"soon" is not a time`}, {"cdf T --from-timestamp 2099-01-01", "no version is as young"}, {"cdf T --until-timestamp 1999-01-01", "no version is as old"},
		{"cdf T --from 3 --until 1", "--until 1 is before --from 3"}, {"delete T --all --where id=1", "not both"}, {"restore T --version 0 --timestamp 2024-01-01", "not both"},
		{"show T --version 0 --timestamp 2024-01-01", "not both"}, {"show T --timestamp yesterday", "milliseconds since 1970"}, {"export T --to /nonexistent-folder/x.parquet", "there is no folder"},
		{"export T --to /", "is a folder"}, {"properties T --set delta.appendonly=true", "is delta.appendOnly meant"}, {"properties T --set delta.foo=1", "delta.foo is unknown"},
		{"properties T --set delta.enableChangeDataFed=true", "is delta.enableChangeDataFeed meant"}, {"vacuum T --retention-hours 0", "--force"},
	} {
		args := strings.Fields(tt.args)
		args[1] = dir
		if _, err := weirTable(t, args...); err == nil || !strings.Contains(err.Error(), tt.words) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one sentence with %q", tt.args, err, tt.words)
		}
	}
	if _, err := weirTable(t, "show", dir, "--version", "-1"); err != nil {
		t.Error("-1 is the newest version: ", err)
	}
	out, err := weirTable(t, "delete", dir, "--where", "id = 1", "-o", "json")
	if err != nil || !strings.HasPrefix(out, `{"version":0,"committed":false,"rowsDeleted":0`) {
		t.Errorf("delete told %s (%v)", out, err)
	}
	for _, at := range []string{"2099-01-01", "2099-01-01T10:00Z", "2099-01-01 10:00:00.5", "2099-01-01T10:00:00+0200", "4102444800000"} {
		if _, err := weirTable(t, "show", dir, "--timestamp", at); err != nil {
			t.Errorf("%s: %v", at, err)
		}
	}
}
