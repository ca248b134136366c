package cell

import "testing"

func TestEscapeFormula(t *testing.T) {
	for _, text := range []string{"=1+1", "+A1", "-2+3", "@SUM(A1)", "\t=1", "\r=1", "  =1", "＝1", "-", "-1\n=2"} {
		if got := EscapeFormula(text); got != "'"+text {
			t.Errorf("%q became %q", text, got)
		}
	}
	for _, text := range []string{"", "a=1", "-5", "+0.5", "-1.5e-7", "'=1", "2026-01-31", "\xff"} {
		if got := EscapeFormula(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
