package main

import (
	"strings"
	"testing"
)

// A rule about single rows is refused with the way to write it.
func TestRuleAnswers(t *testing.T) {
	if got, err := ruleAnswers(strings.NewReader(`{"r0":true}` + "\n")); err != nil || got["r0"] != true {
		t.Errorf("one row: %v, %v", got, err)
	}
	for _, rows := range []string{"", `{"r0":true}` + "\n" + `{"r0":false}` + "\n"} {
		if _, err := ruleAnswers(strings.NewReader(rows)); err == nil || !strings.Contains(err.Error(), "count_if(") {
			t.Errorf("%q: %v", rows, err)
		}
	}
}
