package flow

import (
	"strings"
	"testing"
)

// Plans that earlier versions stored for an http sink name these operators, and their checkpoints are of the kind http.
func TestHTTPSinkKeepsItsOperators(t *testing.T) {
	for policy, want := range map[string]string{"drop": "drop_rejected=true", "{files: /refused}": "continues=http"} {
		f, err := Parse("f.yaml", []byte("flow: f\nsource: {kafka: in}\nsink: {http: 'http://127.0.0.1:1'}\nerrors: "+policy))
		if err != nil {
			t.Fatal(err)
		}
		job, err := f.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		g := job.Graph()
		option, value, _ := strings.Cut(want, "=")
		if options := g.Operator("sink").Connector.Options; g.Operator("sink refused") == nil || options[option] != value {
			t.Errorf("errors: %s: the sink has the options %v, and its rejects go to %v", policy, options, g.Operator("sink refused"))
		}
	}
}
