package flowjob

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
)

// A module belongs to the text of its flow: whoever has that needs no other file.
func TestModuleTravels(t *testing.T) {
	code := []byte("\x00asm\x01\x00\x00\x00") // an empty module
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "m.wasm"), code, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Parse(builtin.Connectors(), filepath.Join(dir, "f.yaml"), []byte(`
flow: f
source: {files: {path: in, fields: {do: string, with: string}}}
steps: [{name: s, script: {wasm: m.wasm, fields: {says: string}}}]
sink: {console: {}}
errors: {console: {}}`))
	if err != nil {
		t.Fatal(err)
	}
	again, err := f.Again([]Refusal{{Step: "s", Record: "{}"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range [][]byte{f.Text(), again} {
		g, err := Parse(builtin.Connectors(), "elsewhere.yaml", text)
		if err == nil {
			_, err = g.Build(nil)
		}
		if err != nil || string(g.files["m.wasm"]) != string(code) || string(g.Text()) != string(text) {
			t.Errorf("the flow is another one there: %v", err)
		}
	}
}
