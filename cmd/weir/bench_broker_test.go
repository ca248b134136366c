package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A benchmark does not wait for a broker that has died, and names it. One that is stopped is no error.
func TestChildBrokerDies(t *testing.T) {
	self := filepath.Join(t.TempDir(), "weir")
	if err := os.WriteFile(self, []byte("#!/bin/sh\necho 127.0.0.1:1\nexec sleep 600\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dies := range []bool{false, true} {
		b, err := startChildBroker(t.Context(), self)
		if err != nil || b.address != "127.0.0.1:1" {
			t.Fatal(b, err)
		}
		if dies {
			if err := b.child.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			<-b.lives.Done()
		}
		if err = b.stop(b.lives.Err()); (err != nil) != dies || dies && !strings.Contains(err.Error(), "broker ended during the benchmark (signal: killed)") {
			t.Errorf("it dies: %v: the benchmark ends with %v", dies, err)
		}
	}
}
