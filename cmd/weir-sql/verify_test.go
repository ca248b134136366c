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

func TestFurtherChecksCountAndStrictAddsWhatIsSkipped(t *testing.T) {
	skip := func(c *sql.FurtherCheck) sql.Verification {
		return sql.Verification{Verdict: sql.Unverifiable, Unsupported: true, Further: c}
	}
	for _, tt := range []struct {
		view   sql.Verification
		strict error
		says   string
	}{
		{skip(nil), exitStatus(4), "skipped"},
		{skip(&sql.FurtherCheck{Kind: "onward", Verdict: sql.Equal}), nil, "onward check: equal"},
		{skip(&sql.FurtherCheck{Verdict: sql.Equal, Unchecked: []string{"the column d"}}), exitStatus(4), "not checked: the"},
		{skip(&sql.FurtherCheck{Verdict: sql.Different, Differences: 2}), exitStatus(3), "2 rows differ"},
		{skip(&sql.FurtherCheck{Verdict: sql.Unverifiable, Reason: "busy"}), exitStatus(4), "cannot verify: busy"},
		{sql.Verification{Verdict: sql.Unverifiable, Unsupported: true, Superseded: true}, nil, "skipped"},
	} {
		var byDefault error
		if tt.strict == exitStatus(3) {
			byDefault = tt.strict
		}
		for strict, want := range map[bool]error{false: byDefault, true: tt.strict} {
			var out strings.Builder
			all := &verdicts{w: &out, counts: map[sql.Verdict]int{}, skipsUnsupported: true, strict: strict}
			if err := errors.Join(all.add(sql.Verification{Verdict: sql.Equal}), all.add(tt.view)); err != nil {
				t.Fatal(err)
			}
			if got := all.status(); !errors.Is(got, want) || !strings.Contains(out.String(), tt.says) {
				t.Errorf("%+v, strict %t: got %v after:\n%s", tt, strict, got, &out)
			}
		}
	}
}
