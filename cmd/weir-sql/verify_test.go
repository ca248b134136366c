package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql"
)

func TestVerifyExitStatus(t *testing.T) {
	outcomes := map[string]sql.Verification{
		"equal": {Verdict: sql.Equal}, "different": {Verdict: sql.Different}, "unreadable": {Verdict: sql.Unverifiable},
		"pattern": {Verdict: sql.Unverifiable, Unsupported: true},
	}
	for _, tt := range []struct {
		views string
		named bool
		want  error
	}{
		{"equal pattern", false, nil},
		{"equal pattern unreadable", false, exitStatus(4)},
		{"different pattern", false, exitStatus(3)},
		{"pattern", false, exitStatus(4)},
		{"pattern", true, exitStatus(4)},
	} {
		var out strings.Builder
		all := &verdicts{w: &out, counts: map[sql.Verdict]int{}, skipsUnsupported: !tt.named}
		for view := range strings.FieldsSeq(tt.views) {
			if err := all.add(outcomes[view]); err != nil {
				t.Fatal(err)
			}
		}
		if got := all.status(); !errors.Is(got, tt.want) || strings.Contains(out.String(), "skipped: ") == tt.named {
			t.Errorf("%+v: got %v after:\n%s", tt, got, &out)
		}
	}
}
