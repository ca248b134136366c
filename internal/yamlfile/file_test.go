package yamlfile

import "testing"

// What people indent with tabs, or begin with a sign that YAML keeps for itself, is said with its cure.
func TestNoYAML(t *testing.T) {
	const tab, sign = "this is not valid YAML: the line is indented with a tab: use spaces", "this is not valid YAML: a value begins with *, &, @, % or `, or has a ? within { }: put it in quotes"
	for text, want := range map[string]string{
		"a:\n\tb: 1\n":                 "f:2:1: " + tab,
		"a:\n  b: 1\n  \tc: 2\n":       "f:3:3: " + tab,
		"a:\n  - b\n\t- c\n":           "f:3:1: " + tab,
		"a:\n  -\tb: 1\n\t  c: 2\n":    "f:2:4: " + tab,
		"a: |\n\tx\n":                  "f:2:1: " + tab,
		"a: @x\n":                      "f:1:1: " + sign,
		"a: |\n  x\n  \ty\nb: `c`\n":   "f:4:1: " + sign,
		"a:\tb\nc: |\n  x\n  \ty: 1\n": "",
	} {
		r := Reader{File: "f"}
		r.Parse([]byte(text), "it begins otherwise")
		if got := r.All.Error(); got != want {
			t.Errorf("%q\ngives %s\nwant  %s", text, got, want)
		}
	}
}
