package yamlfile

import (
	"fmt"
	"strings"
	"testing"
)

// doubling returns a document in which each of so many anchors has the one before it twice.
func doubling(first string, levels int) string {
	text := "l0: &l0 " + first + "\n"
	for i := 1; i <= levels; i++ {
		text += fmt.Sprintf("l%d: &l%[1]d {left: *l%d, right: *l%[2]d}\n", i, i-1)
	}
	return text
}

func TestDocumentsThatAreRefused(t *testing.T) {
	shared := "env: &env {" + strings.Repeat("NAME: value, ", 50) + "}\ntasks:\n" + strings.Repeat("  - {env: *env}\n", 5000)
	for _, tt := range []struct{ name, text, want string }{
		{"settings shared by the most tasks that a DAG may have", shared, ""},
		{"a few levels", doubling("x", 10), ""},
		{"many levels", doubling("x", 200), "f.yaml:18:31: the aliases up to here stand for more than 1000000 values"},
		{"long text", doubling(strings.Repeat("x", 100_000), 12), "more than 64 MiB of text"},
		{"a list inside itself", "a: 1\nb: &b [1, [*b]]\n", "f.yaml:2:12: an alias stands within its own anchor"},
		{"a key inside itself", "&a {*a : 1}", "within its own anchor"},
		{"markers around one document", "---\na: 1\n---\n# nothing\n", ""},
		{"two documents", "a: 1\n---\nb: 2\n", "f.yaml:3:1: a second document begins"},
		{"a broken second document", "a: 1\n---\nb: [\n", "not valid YAML"},
	} {
		r := Reader{File: "f.yaml"}
		root := r.Parse([]byte(tt.text), "no mapping")
		err := r.Result()
		if (root != nil) != (tt.want == "") || (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}

func TestANoBreakSpaceIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		"a:\n  b:\u00a0x\n  c: y\n":      "f.yaml:2:5: ",
		"a:\n\u00a0\u00a0b: x\n  c: y\n": "f.yaml:2:1: ",
	} {
		r := Reader{File: "f.yaml"}
		r.Parse([]byte(text), "no mapping")
		if got := fmt.Sprint(r.Result()); !strings.HasPrefix(got, want) || !strings.Contains(got, "no-break space") {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
