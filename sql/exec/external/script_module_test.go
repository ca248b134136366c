package external

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// compiled returns the module of testdata/module.
var compiled = sync.OnceValues(func() ([]byte, error) {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	cmd := exec.Command("go", "build", "-o", filepath.Join(dir, "m.wasm"), "./testdata/module")
	cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GOFLAGS=")
	if text, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, text)
	}
	return os.ReadFile(filepath.Join(dir, "m.wasm"))
})

// A module answers like a command, and has nothing of the machine but what it is given. One that ends, or wants too
// much memory, says so and starts again.
func TestModule(t *testing.T) {
	code, err := compiled()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "model.txt"), []byte("small"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := newModule("m.wasm", code)
	bare, given := &scriptClient{script: m}, &scriptClient{script: &module{name: m.name, code: code, dir: dir, env: map[string]string{"MODEL": "small"}, compiled: m.compiled}}
	for _, tt := range []struct {
		to             *scriptClient
		do, with, want string
	}{
		{bare, "say", "a", `{"says":"a"}`},
		{bare, "end", "", "m.wasm did not answer: exit status 3: no model"},
		{bare, "say", "b", `{"says":"b"}`},
		{bare, "env", "", `{"says":""}`},
		{bare, "read", "/etc/passwd", "/etc/passwd: "},
		{bare, "grow", "", "exit status 2"},
		{given, "env", "", `{"says":"MODEL=small"}`},
		{given, "read", "/model.txt", `{"says":"small"}`},
		{given, "read", "/../../etc/passwd", "/etc/passwd: "},
		{given, "write", "/model.txt", `{"says":"false"}`},
	} {
		got, err := tt.to.call(t.Context(), fmt.Appendf(nil, `{"do":%q,"with":%q}`, tt.do, tt.with))
		if says := fmt.Sprint(string(got), err); !strings.Contains(says, tt.want) {
			t.Errorf("%s %s: got %s, want %s", tt.do, tt.with, says, tt.want)
		}
	}
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := bare.call(short, []byte(`{"do":"hang","with":""}`)); err == nil {
		t.Error("one that hangs has answered")
	}
}
