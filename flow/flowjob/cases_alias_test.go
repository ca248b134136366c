package flowjob

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestExpectedRowsMayBeAliases(t *testing.T) {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte("[&n 1, &row {ids: [*n]}, *row]"), &doc); err != nil {
		t.Fatal(err)
	}
	for got, want := range map[string]string{`{"ids": [1]}`: "", `{"ids": [2]}`: "ids[0] is 2, but the test expects 1"} {
		if says := Differs(doc.Content[0].Content[2], []byte(got)); says != want {
			t.Errorf("%s: got %q, want %q", got, says, want)
		}
	}
}

func TestExpectedBooleansHaveAnyCase(t *testing.T) {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte("{ok: TRUE}"), &doc); err != nil {
		t.Fatal(err)
	}
	for got, want := range map[string]string{`{"ok": true}`: "", `{"ok": false}`: "ok is false, but the test expects TRUE"} {
		if says := Differs(doc.Content[0], []byte(got)); says != want {
			t.Errorf("%s: got %q, want %q", got, says, want)
		}
	}
}
