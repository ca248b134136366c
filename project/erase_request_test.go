package project_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/erase"
)

// A file from a spreadsheet is understood or refused. Arguments are taken as they are.
func TestErasureValues(t *testing.T) {
	for file, want := range map[string]string{
		"c=a\r\n\r\nc=O'Neil, é\rk=b=": "map[c:[x, a O'Neil, é] k:[b=]]",

		"c=a\r\n\r\nc=b,\r\n": "line 3 of the file has a value that",
		"c=a;;":               "a semicolon",
		`c="a"`:               "a quote",
		`"c=a"`:               "a quote",
		"c=a\u00a0":           "a space",
		"c=M\xfcller":         "not UTF-8",
		"c\x00=\x00a\x00":     "not UTF-8",
		"customer\na":         "line 1 of the file has no identity",
	} {
		if got := fmt.Sprint(erase.ParseValues([]string{"c=x,"}, file)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", file, got, want)
		}
	}
}
