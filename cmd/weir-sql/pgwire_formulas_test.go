package main_test

import (
	"strings"
	"testing"
)

func TestCopyEscapesFormulas(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	for options, want := range map[string]string{
		"csv header":                            "=a,b,c\n=1+1,-5,\n",
		"(format csv, header, escape_formulas)": "'=a,b,c\n'=1+1,-5,\n",
		"(format csv, escape_formulas false)":   "=1+1,-5,\n",
	} {
		var out strings.Builder
		_, err := c.PgConn().CopyTo(t.Context(), &out, `copy (select '=1+1' as "=a", -5 as b, null as c) to stdout `+options)
		if err != nil || out.String() != want {
			t.Errorf("%s: %q, %v; want %q", options, out.String(), err, want)
		}
	}
}
