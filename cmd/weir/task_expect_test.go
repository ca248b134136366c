package main

import "testing"

// A rule about single rows is refused with the way to write it.
func TestRuleAnswers(t *testing.T) {
	fakeSQL(t, `printf %s "$ROWS"`)
	t.Setenv("ROWS", `{"r0":true}`+"\n")
	expectOutput(t, "task expect orders rule", "holds rule")
	for _, rows := range []string{"", `{"r0":true}` + "\n" + `{"r0":false}` + "\n"} {
		t.Setenv("ROWS", rows)
		expectOutput(t, "!task expect orders rule", "count_if(")
	}
}
