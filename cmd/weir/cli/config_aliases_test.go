package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestConfigurationThatExpands(t *testing.T) {
	text := "set:\n  l0: &l0 {a: b}\n"
	for i := 1; i <= 60; i++ {
		text += fmt.Sprintf("  l%d: &l%[1]d {x: *l%d, y: *l%[2]d}\n", i, i-1)
	}
	_, err := document("node.yaml", []byte(text))
	if want := "node.yaml:12: set: the aliases up to here stand for more than 10000 values"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
